-- SPDX-License-Identifier: MIT
--
-- tls.lua - chooses a certificate in a directory (core/uv/tls/files.h).

local core = require "raft.core"

local tls = {}

--- Returns the 'tls' option for a client that acts on behalf of a member. If
-- 'path' is a directory with that member's certificate, the result is the
-- certificate's path. Otherwise it is 'path' itself.
---@param path string? a directory of certificates, or one certificate
---@param id integer
---@return string?
function tls.of_member(path, id)
  for _, name in ipairs { ("member-%.0f.crt"):format(id), "tls.crt" } do
    if path and core.file_look(path .. "/" .. name) then
      return path .. "/" .. name
    end
  end
  return path
end

return tls
