-- SPDX-License-Identifier: MIT

local situation = require "spec.real.situations.situation"

describe("clients with a list of the members #once", function ()
  situation.define(it, "list")
end)
