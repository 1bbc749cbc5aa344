-- SPDX-License-Identifier: MIT

local situation = require "spec.real.situations.situation"

describe("clients that HAProxy routes to the leader #once", function ()
  situation.define(it, "leader")
end)
