-- SPDX-License-Identifier: MIT
--
-- site.lua - a folder of certificates, and members in this process that use it.
--
-- The caller must close each Site.

local Cluster = require "spec.real.cluster"
local json = require "raft.internal.support.json"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local core = raft.core

local Site = {}
Site.__index = Site

local WHO = [[
return { new = function ()
  return { apply = function (_, _, entry) return entry.client end,
           query = function (_, question) return question end }
end }
]]

local LIMITS = { segment_bytes = 65536 }

Site.read = whole_file.read

function Site.write(path, text)
  whole_file.write(path .. ".new", text)
  assert(os.rename(path .. ".new", path))
end

local function remove(path)
  for _, name in ipairs(core.file_list(path) or {}) do
    if name ~= "." and name ~= ".." then
      remove(path .. "/" .. name)
    end
  end
  os.remove(path)
end

--- Creates directories and certificates for 'count' members of a cluster named
-- "spec", and a certificate for a client named "read".
function Site.new(count)
  local self = setmetatable({ dir = os.tmpname(), host = Cluster.host(),
    addresses = {}, nodes = {}, logs = {}, clients = {} }, Site)
  os.remove(self.dir)
  self.tls = self.dir .. "/tls"
  assert(raft.cert.authority { tls = self.tls, name = "spec" })
  for id = 1, count do
    self.addresses[id] = ("%s:%d"):format(self.host, 7100 + id)
  end
  for id = 1, count do
    assert(raft.init { id = id, dir = self:dir_of(id), name = "spec",
      members = self.addresses, limits = LIMITS })
    assert(raft.cert.member { tls = self.tls, id = id, hosts = self.host })
  end
  self:issue("read", "read")
  return self
end

function Site:close()
  for _, one in ipairs(self.clients) do
    one:close()
  end
  for id in pairs(self.nodes) do
    self:stop(id)
  end
  remove(self.dir)
end

-- ---- certificates ----------------------------------------------------------

--- Returns the certificate path for a member id or a client role. A client's
-- certificate is issued on first use.
function Site:crt(who)
  local path = ("%s/%s-%s.crt"):format(self.tls,
    type(who) == "number" and "member" or "client", who)
  return core.file_look(path) and path or (self:issue(who, who))
end

function Site:issue(name, role, valid)
  local _, made = assert(raft.cert.client { tls = self.tls, name = name,
    role = role, valid = valid })
  return made.certificate, made.expires
end

--- Uses the site's CA to sign a certificate that raft.cert would refuse to
--- issue. Writes the files STEM.crt and STEM.key, and returns the first path.
-- @param order as for core.cert_issue
function Site:forge(stem, order)
  local base = self.tls .. "/" .. stem
  order.key = assert(core.cert_key())
  Site.write(base .. ".key", order.key)
  Site.write(base .. ".crt", (assert(core.cert_issue({
    certificates = Site.read(self.tls .. "/ca.crt"),
    key = Site.read(self.tls .. "/ca.key") }, order))))
  return base .. ".crt"
end

--- Issues a certificate with the openssl command, as an existing PKI would, and
-- returns its path. 'stem' and 'issuer' (default: "ca") name the files of the
-- new certificate and of its signer, without the suffix.
function Site:openssl(stem, extensions, issuer)
  local words = ""
  for _, extension in ipairs(extensions) do
    words = words .. " -addext " .. extension
  end
  local code, out = self:sh(("openssl req -config /dev/null -x509 -noenc"
    .. " -newkey ed25519 -subj /CN=%s -CA %s.crt -CAkey %s.key -keyout %s.key"
    .. " -out %s.crt %s"):format(stem, issuer or "ca", issuer or "ca", stem,
    stem, words))
  assert(code == 0, out)
  return ("%s/%s.crt"):format(self.tls, stem)
end

--- Creates a second CA with the same cluster name, and its certificates for
-- member 1 and the client "admin".
function Site:foreign()
  local tls = self.dir .. "/foreign"
  if raft.cert.authority { tls = tls, name = "spec" } then
    assert(raft.cert.member { tls = tls, id = 1 })
    assert(raft.cert.client { tls = tls, name = "admin", role = "admin" })
  end
  return tls
end

--- Creates a folder with ca.crt, and with 'crt' and its key as tls.crt and
-- tls.key. Returns the folder's path.
function Site:bundle(name, crt)
  local dir = self.dir .. "/" .. name
  assert(core.file_directory(dir))
  Site.write(dir .. "/ca.crt", Site.read(self.tls .. "/ca.crt"))
  Site.write(dir .. "/tls.crt", Site.read(crt))
  Site.write(dir .. "/tls.key", Site.read((crt:gsub("crt$", "key"))))
  return dir
end

-- ---- members ---------------------------------------------------------------

function Site:dir_of(id)
  return self.dir .. "/" .. id
end

--- Writes a machine that answers each command with the client's name
-- (entry.client), and each query with the query itself. Returns the file's
-- path.
function Site:who()
  Site.write(self.dir .. "/who.lua", WHO)
  return self.dir .. "/who.lua"
end

--- Starts a member in this process, and returns the results of raft.node.
-- @param given further options of raft.node; tls = false turns TLS off
function Site:start(id, given)
  local options = { dir = self:dir_of(id), machine = "raft.kv", tls = self.tls,
    limits = LIMITS, on_log = function (record)
      self.logs[id] = self.logs[id] .. record.text .. "\n"
    end }
  for name, value in pairs(given or {}) do
    options[name] = value
  end
  options.tls = options.tls or nil
  options.machine = options.machine or nil
  self.logs[id] = ""
  local node, message, code = raft.node(options)
  self.nodes[id] = node
  return node, message, code
end

function Site:stop(id)
  self.nodes[id]:close()
  self.nodes[id] = nil
end

function Site:status(id)
  return (select(2, assert(self.nodes[id]:status())))
end

Site.transfer = Cluster.transfer

function Site:wait(what, fn)
  local ends = Cluster.now() + Cluster.WAIT
  while true do
    for _, node in pairs(self.nodes) do
      node:step()
    end
    local result = fn()
    if result then
      return result
    elseif Cluster.now() > ends then
      error(("waited for %s\n%s"):format(what, json.encode(self.logs)), 2)
    end
    core.poll({}, {}, 5000)
  end
end

--- Waits until member 'id' logs a record of this 'kind' (default:
-- "server.denied") that contains 'text'. Discards the member's collected log
-- output up to that text.
function Site:traced(id, text, kind)
  local pattern = (kind or "server.denied") .. "[^\n]*"
    .. text:gsub("%p", "%%%0") .. "(.*)"
  self.logs[id] = self:wait(text, function ()
    return self.logs[id]:match(pattern)
  end)
end

-- ---- clients ---------------------------------------------------------------

function Site:client(tls, given)
  local options = given or {}
  for id, at in ipairs(options[1] and {} or self.addresses) do
    options[id] = at
  end
  options.tls, options.timeout = tls, "60s"
  table.insert(self.clients, (assert(raft.client(options))))
  return self.clients[#self.clients]
end

--- Sends a request to member 1. @return its result; or nil, message, code
function Site:ask(tls, method, params)
  return core.ask(self.addresses[1], method,
    select(2, assert(core.encode(params or {}))), 60e6, tls)
end

--- Runs an external program in the folder of certificates.
function Site:sh(command)
  return Cluster.sh(("root=$PWD; cd %s && %s"):format(
    self.tls, command))
end

local OUTSIDER = "/usr/bin/python3 $root/spec/real/tls/outsider.py %s:7101 '%s'"

--- Connects to member 1 with outsider.py, a client that shares no code with
-- luaraft. That file describes the items of the list 'attempts'. @return the
-- response to each attempt
function Site:outsider(attempts)
  local code, out = self:sh(OUTSIDER:format(self.host, json.encode(attempts)))
  assert(code == 0, out)
  return (select(2, assert(json.decode(out))))
end

--- Runs the test client outsider.py and returns a pipe to it. The client's
-- connections to member 1 stay open until the caller closes the pipe.
function Site:occupy(attempts)
  local done = self.dir .. "/occupied"
  Site.write(done, "")
  local pipe = assert(io.popen(("root=.; " .. OUTSIDER
    .. " --hold > %s"):format(self.host, json.encode(attempts), done), "w"))
  self:wait("all connections", function () return Site.read(done) ~= "" end)
  return pipe
end

--- Returns, in hexadecimal, a "hello" message that claims to come from member
-- 'id'. The message has a made-up incarnation, so it can be accepted only if
-- that member has never run.
function Site:greeting(id)
  local status = self:status(1)
  return (require("raft.probe").greeting_encode { role = "member", protocol = 1,
    features = status.features, group = 0, cluster = status.cluster,
    member = id, incarnation = 77, machine_hash = 0, vm = status.vm,
    bulk = false }:gsub(".", function (c) return ("%02x"):format(c:byte()) end))
end

return Site
