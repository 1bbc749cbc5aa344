-- SPDX-License-Identifier: MIT

local situation = require "spec.real.situations.situation"

describe("clients behind nginx in HTTP mode #once", function ()
  situation.define(it, "http_nginx", "killed leader")
end)
