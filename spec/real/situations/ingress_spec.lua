-- SPDX-License-Identifier: MIT

local situation = require "spec.real.situations.situation"

describe("clients behind an ingress that routes by name #once", function ()
  situation.define(it, "ingress", "cut off follower")
end)
