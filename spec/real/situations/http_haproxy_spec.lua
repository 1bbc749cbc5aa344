-- SPDX-License-Identifier: MIT

local situation = require "spec.real.situations.situation"

describe("clients behind HAProxy in HTTP mode #once", function ()
  situation.define(it, "http_haproxy")
end)
