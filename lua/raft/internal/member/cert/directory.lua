-- SPDX-License-Identifier: MIT
--
-- directory.lua - reads and writes the files of a certificate authority.
--
-- Besides the files listed in core/uv/tls/files.h, the directory contains
-- ca.key and issued/. issued/ keeps a copy of each certificate, so that
-- revoking a name can also revoke the earlier certificates with that name. A
-- directory that shares another one's authority has the file 'cluster', with
-- its own cluster's name.
--
-- The functions of this file report failures through directory.check, which
-- raises, so the caller must run them inside directory.try.

local core = require "raft.core"
local gitignore = require "raft.internal.support.member.gitignore"
local input = require "raft.internal.support.input"
local names = require "raft.internal.member.cert.names"
local output = require "raft.internal.support.output"

local directory = {}

--- Returns its arguments. If they are a failure (nil, message, code), it raises
--- instead, and the enclosing directory.try returns that failure.
---@param value any
---@param ... any
---@return any ...
function directory.check(value, ...)
  if not value then
    error({ ... }, 0)
  end
  return value, ...
end

local check = directory.check

---@param fn function
---@param ... any arguments for the function
---@return true?
---@return any result on failure: the error message
---@return string? code
function directory.try(fn, ...)
  local ok, result = pcall(fn, ...)
  if ok then
    return true, result
  elseif type(result) ~= "table" then
    error(result, 0)
  end
  return nil, result[1], result[2] or "io"
end

---@param path string
---@return string
function directory.read(path)
  local text, message = input.read(path)
  return (check(text, message, core.file_look(path) and "io" or "not_found"))
end

---@param dir string
function directory.make(dir)
  local parent = dir:match "^(.*[^/])/+[^/]+/*$"
  if parent and not core.file_look(parent) then
    directory.make(parent)
  end
  check(core.file_directory(dir))
end

--- Stores a private key, for its owner only and hidden from git.
---@param path string "DIR/NAME.key"
---@param key string
function directory.store_key(path, key)
  check(core.file_store(path, key, true))
  gitignore.offer(path:match "^(.*)/", gitignore.KEYS)
end

--- Replaces a file atomically, so that a member never reads a partial file. A
--- lock file prevents two concurrent `luaraft cert` commands from overwriting
--- each other's changes.
---@param path string
---@param make fun(): string returns the new text
function directory.replace(path, make)
  path = output.target(path) or path
  local lock, new = path .. ".lock", path .. ".new"
  local ok, message, code = core.file_create(lock)
  check(ok, code == "exists" and lock .. " exists: if no other luaraft cert"
    .. " runs, remove it" or message, code)
  local done, problem = pcall(function ()
    os.remove(new)
    check(core.file_store(new, make()))
    check(core.file_replace(new, path))
  end)
  os.remove(lock)
  if not done then
    error(problem, 0)
  end
end

---@param dir string
---@return { certificates: string, key: string, lists: string? }
function directory.authority(dir)
  local lists = dir .. "/revoked.crl"
  check(core.file_look(dir .. "/ca.key"), ("expected the key of a CA in"
    .. " %s/ca.key: see luaraft cert authority --help"):format(dir),
    "not_found")
  return { certificates = directory.read(dir .. "/ca.crt"),
    key = directory.read(dir .. "/ca.key"),
    lists = core.file_look(lists) and directory.read(lists) }
end

---@param dir string
---@return string? name nil: that in the subject of ca.crt
function directory.cluster(dir)
  local path = dir .. "/cluster"
  return core.file_look(path) and check(names.cluster((directory.read(path)
    :gsub("\r?\n$", "")))) or nil
end

--- Makes 'dir' a directory for the cluster 'name', with the authority of
--- 'from'. ca.key is stored last, since no certificate can be issued without
--- it.
---@param dir string
---@param from string
---@param name string
---@return integer expires when the authority does
function directory.share(dir, from, name)
  local authority = directory.authority(from)
  local key = check(core.cert_key())
  local trial = check(core.cert_issue(authority,
    { cluster = name, key = key, role = "read", name = "trial", seconds = 1 }))
  local _, expires = check(core.cert_try(authority, trial, key))
  directory.make(dir)
  check(core.file_store(dir .. "/cluster", name .. "\n"))
  check(core.file_store(dir .. "/ca.crt", authority.certificates))
  if authority.lists then
    check(core.file_store(dir .. "/revoked.crl", authority.lists))
  end
  directory.store_key(dir .. "/ca.key", authority.key)
  return expires
end

---@param dir string
---@param stem string "member-1"
---@param serial string
---@param certificate string
function directory.record(dir, stem, serial, certificate)
  directory.make(dir .. "/issued")
  check(core.file_store(("%s/issued/%s.%s.crt"):format(dir, stem, serial),
    certificate))
end

--- Returns all certificates that were issued for a member or client.
---@param dir string
---@param stem string
---@return string[]
function directory.issued(dir, stem)
  local found = {}
  for _, name in ipairs(core.file_list(dir .. "/issued") or {}) do
    if name:match "^(.*)%.%x+%.crt$" == stem then
      found[#found + 1] = directory.read(dir .. "/issued/" .. name)
    end
  end
  return found
end

return directory
