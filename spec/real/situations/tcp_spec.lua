-- SPDX-License-Identifier: MIT

local situation = require "spec.real.situations.situation"

describe("clients behind HAProxy in TCP mode #once", function ()
  situation.define(it, "tcp", "frozen follower")
end)
