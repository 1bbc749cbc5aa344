-- SPDX-License-Identifier: MIT
--
-- Tests luaraft recover on freshly initialised directories: its output, its
-- refusals, and the files that an interrupted attempt leaves behind.

local Cluster = require "spec.real.cluster"
local command_line = require "spec.support.command_line"
local core = require "raft.core"
local raft = require "raft"

local LUA = rawget(_G, "jit") and "luajit" or "lua" .. _VERSION:match "%d.%d"

local unpack = rawget(table, "unpack") or rawget(_G, "unpack")

local UNFINISHED = "recovery-unfinished: a recovery into this directory was "
  .. "not finished: remove the directory and recover again"

describe("luaraft recover", function ()
  local dir

  before_each(function ()
    dir = Cluster.folder()
    local members = {}
    for id = 1, 3 do
      members[id] = ("127.81.9.9:%d"):format(7900 + id)
    end
    for id = 1, 3 do
      assert(raft.init { id = id, dir = dir .. "/" .. id, name = "lost",
        members = members })
    end
  end)

  after_each(function ()
    Cluster.sh("rm -rf " .. dir)
  end)

  local function run(...)
    return command_line.run { "recover", ... }
  end

  local function act(into, ...)
    return run("--dir", dir .. "/1", "--into", into, "--lost", "2,3",
      "--accept-loss", ...)
  end

  local function sum()
    return select(2, Cluster.sh("cd " .. dir .. "/1 && cksum $(ls)"))
  end

  local function names()
    return (select(2, Cluster.sh("ls " .. dir)):gsub("\n", " "))
  end

  it("shows what is left, and how to go on", function ()
    local before = sum()
    local code, out, err = run("--dir", dir .. "/1", "--dir", dir .. "/2")
    assert.same({ 0, "" }, { code, err })
    assert.matches("These members are a majority, so nothing needs to be "
      .. "recovered: start them, and\nremove the missing", out, 1, true)
    code, out, err = run("--dir", dir .. "/1")
    assert.same({ 0, "" }, { code, err })
    assert.matches(dir .. "/1: member 1 of cluster %x+ %(lost%), entries up "
      .. "to 1, the last one of term 1\n", out)
    assert.matches("\n1    127.81.9.9:7901        voter    here\n", out, 1,
      true)
    assert.matches("\n3    127.81.9.9:7903        voter    missing\n", out,
      1, true)
    assert.matches("Acknowledged writes may be lost", out, 1,
      true)
    local command = out:match "\n  luaraft recover (%-%-dir [^\n]+)\n"
    code, out, err = run("--dir", dir .. "/1", "--json")
    assert.same({ 0, "" }, { code, err })
    assert.matches('"missing":[2,3]', out, 1, true)
    assert.equal(before, sum())
    -- The suggested command must work exactly as printed.
    local words = {}
    for word in command:gmatch "%S+" do
      words[#words + 1] = word
    end
    code, out, err = run(unpack(words))
    assert.equal(0, code, out)
    assert.matches("chown -R USER " .. dir .. "/1.new\n", err, 1, true)
    assert.equal("1 1.new 2 3 ", names())
  end)

  it("avoids a diverged member in a tie, and else warns of it", function ()
    Cluster.sh("echo it differed > " .. dir .. "/1/diverged")
    local _, found = assert(raft.recover { dir = { dir .. "/1", dir .. "/2" } })
    assert.equal(2, found.best.member)
    local warning = dir .. "/1 has found that its state is WRONG (diverged)"
    assert.matches(warning, (select(2, run("--dir", dir .. "/1"))), 1, true)
    local code, _, err = act(dir .. "/new")
    assert.equal(0, code)
    assert.matches(warning, err, 1, true)
  end)

  it("names the directory whose later entries it cannot use", function ()
    local look = core.directory_look
    finally(function () core.directory_look = look end)
    core.directory_look = function (given)
      local found = look(given)
      if found.member == 4 then
        found.last, found.damage = 9, "a snapshot is damaged"
      end
      return found
    end
    local members = {}
    for id = 1, 4 do
      members[id] = ("127.81.9.9:%d"):format(7900 + id)
    end
    local a, b = dir .. "/a", dir .. "/b"
    assert(raft.init { id = 1, dir = a, members = members })
    assert(raft.init { id = 4, dir = b, members = members })
    local warning = b .. " has later entries, up to 9, which a cluster from "
    local _, out = run("--dir", a, "--dir", b)
    assert.matches(warning .. a, out, 1, true)
    assert.not_matches("has the latest", out)
    local code, _, err = run("--dir", a, "--dir", b, "--into", dir .. "/new",
      "--lost", "2,3", "--accept-loss")
    assert.equal(0, code, err)
    assert.matches(warning .. a, err, 1, true)
  end)

  it("creates a directory and reports the possible loss", function ()
    local before = sum()
    local code, out, err = act(dir .. "/new/")
    assert.equal(0, code, err)
    assert.matches('^{"cluster":"%x+","dir":"' .. dir:gsub("%p", "%%%0")
      .. '/new","id":1,"last":2,"term":2}\n$', out)
    assert.matches("Member 1 is the only voter of a NEW cluster", err, 1,
      true)
    assert.matches("Acknowledged writes that are not in it\n  are LOST", err,
      1, true)
    assert.matches("ids must be above 3.\n", err, 1, true)
    assert.matches("Do not start " .. dir .. "/1 or another", err, 1, true)
    assert.equal(before, sum())
    local _, found = assert(raft.inspect(dir .. "/new"))
    assert.same({}, found.problems)
    assert.equal(1, #found.log.configuration.members)
    assert.equal(out:match '"cluster":"(%x+)"', found.log.cluster)
    assert.equal("1 2 3 new ", names())
  end)

  it("refuses a used directory or a broken link as its target", function ()
    Cluster.sh(("cd %s; mkdir -p used/mine; ln -s nowhere link"):format(dir))
    for _, name in ipairs { "2", "used", "link", "link/" } do
      local into = dir .. "/" .. name
      assert.same({ 1, "", ("luaraft recover: %s already exists (exists)\n")
        :format((into:gsub("/$", ""))) }, { act(into) })
    end
    assert.equal("1 2 3 link used ", names())
    assert.equal("mine\n", (select(2, Cluster.sh("ls " .. dir .. "/used"))))
  end)

  it("makes missing parents, or fills a volume, as init does", function ()
    Cluster.sh(("mkdir -p %s/volume/lost+found"):format(dir))
    assert.equal(0, (act(dir .. "/a/new")))
    assert.equal(0, (act(dir .. "/volume")))
  end)

  it("refuses a target inside a source directory", function ()
    Cluster.sh(("cd %s; ln -s 1 link; mkdir 11 1/empty; ln -s 1/empty volume")
      :format(dir))
    local before = sum()
    for _, into in ipairs { "1/new", "1/../1/new", "link/new", "1/a/b/new",
      "volume" } do
      into = dir .. "/" .. into
      assert.same({ 1, "", ("luaraft recover: expected a new directory "
        .. "outside of %s/1, got %s (invalid)\n"):format(dir,
          into) }, { act(into) })
    end
    assert.equal(before, sum())
    -- "11" starts with "1", but is not inside the directory "1".
    assert.equal(0, (act(dir .. "/11/new")))
  end)

  -- Arranges for fn to run just before the next call of core[name].
  local function before_call(name, fn)
    local real = core[name]
    core[name] = function (...)
      core[name] = real
      fn()
      return real(...)
    end
    finally(function () core[name] = real end)
  end

  local function interrupt()
    io.popen("kill -INT $PPID"):close()
  end

  it("ends by Ctrl-C between two steps, and leaves nothing", function ()
    for name, text in pairs {
      directory_look = dir .. "/1: interrupted",
      ask = "interrupted",
      directory_recover = ("cannot recover %s/new from %s/1: "
        .. "interrupted"):format(dir, dir),
    } do
      before_call(name, interrupt)
      assert.same({ 130, "", "luaraft recover: " .. text .. "\n" },
        { act(dir .. "/new") })
      assert.equal("1 2 3 ", names())
    end
    -- The interrupt does not affect later calls.
    assert(raft.recover { dir = dir .. "/1" })
  end)

  it("reports the full result if Ctrl-C comes too late", function ()
    local real = core.directory_recover
    core.directory_recover = function (...)
      local made = real(...)
      interrupt()
      return made
    end
    finally(function () core.directory_recover = real end)
    local code, out, err = act(dir .. "/new")
    assert.equal(0, code, err)
    assert.matches("only voter of a NEW cluster", err, 1, true)
    assert.matches('"id":1', out, 1, true)
  end)

  it("quotes names for the shell", function ()
    local odd = dir .. "/it's one"
    Cluster.sh(("mv %s/1 \"%s\""):format(dir, odd))
    local _, out = run("--dir", odd, "--dir", odd .. "2")
    assert.equal("", out)
    _, out = run("--dir", odd)
    local command = out:match "\n  luaraft (recover [^\n]+)\n"
    assert.matches((" --into '%s/it'\\''s one.new' "):format(dir), command, 1,
      true)
    assert.equal(0, (Cluster.sh(("%s scripts/luaraft %s"):format(LUA,
      command))))
    assert.equal("2 3 it's one it's one.new ", names())
  end)

  -- Runs recover under a file size limit. 'how' is shell code that runs first.
  -- Exceeding the limit kills the process, unless 'how' ignores SIGXFSZ.
  local function limited(how)
    return Cluster.sh(("sh -c '%sulimit -f 8; exec %s scripts/luaraft recover "
      .. "--dir %s/1 --into %s/new --lost 2,3 --accept-loss'"):format(how,
        LUA, dir, dir))
  end

  it("leaves nothing when the disk refuses", function ()
    local before = sum()
    local code, out = limited 'trap "" XFSZ; '
    assert.equal(1, code)
    assert.matches(("luaraft recover: cannot recover %s/new from %s/1: "
      .. "log%%-%%d+: allocate failed"):format(dir, dir), out)
    assert.equal("1 2 3 ", names())
    assert.equal(before, sum())
  end)

  it("leaves a volume as it was when the disk refuses", function ()
    Cluster.sh(("mkdir -p %s/new/lost+found"):format(dir))
    local code, out = limited 'trap "" XFSZ; '
    assert.equal(1, code)
    assert.not_matches("remaining files", out)
    assert.equal("lost+found\n",
      (select(2, Cluster.sh("ls " .. dir .. "/new"))))
    assert(os.remove(dir .. "/new/lost+found"))
    assert.equal(1, (limited 'trap "" XFSZ; '))
    assert.equal("1 2 3 new ", names())
  end)

  it("leaves a directory marked as unfinished when it is killed", function ()
    local before, new = sum(), dir .. "/new"
    assert.not_equal(0, (limited ""))
    assert.equal("1 2 3 new ", names())
    assert.equal(before, sum())
    assert.matches("recovery-unfinished", select(2, Cluster.sh("ls " .. new)),
      1, true)
    assert.same({ 1, "luaraft recover: " .. new .. " already exists: it "
      .. "contains an unfinished recovery, wait for it "
      .. "to finish or remove the directory (exists)\n" },
      { (act(new)), (select(3, act(new))) })
    -- The unfinished directory is refused even after it is renamed.
    Cluster.sh(("mv %s %s/whole"):format(new, dir))
    local at = dir .. "/whole: " .. UNFINISHED
    assert.same({ nil, at, "not_initialised" },
      { raft.node { dir = dir .. "/whole", machine = "raft.kv" } })
    assert.same({ nil, at, "not_initialised" },
      { raft.recover { dir = dir .. "/whole" } })
    for _, words in ipairs { "wal --dir whole", "wal --dir whole verify",
      "snapshot --dir whole", "members --dir whole" } do
      local code, text = Cluster.sh(("%s scripts/luaraft %s"):format(LUA,
        (words:gsub("whole", dir .. "/%0"))))
      assert.same({ 1, ("luaraft %s: %s (not_initialised)\n"):format(
        words:match "%a+", at) }, { code, text })
    end
    Cluster.sh(("rm -rf %s/whole"):format(dir))
    assert.equal(0, (act(new)))
  end)

  it("is used wrongly: exit code 2", function ()
    for text, words in pairs {
      ["missing option '--dir'"] = {},
      ["--into needs --lost"] = { "--dir", "d", "--into", "n" },
      ["and --accept-loss"] = { "--dir", "d", "--into", "n", "--lost", "2" },
      ["--lost, --accept-loss and --accept-second need --into"]
        = { "--dir", "d", "--lost", "2" },
      ["--lost: expected a member id"]
        = { "--dir", "d", "--into", "n", "--lost", "2,x" },
    } do
      local code, out, err = run(unpack(words))
      assert.same({ 2, "" }, { code, out })
      assert.matches(text, err, 1, true)
    end
    assert.same({ 1, "", "luaraft recover: " .. dir .. "/4: expected a "
      .. "directory made by init, got none (not_initialised)\n" },
      { run("--dir", dir .. "/4") })
  end)
end)
