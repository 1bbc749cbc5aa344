-- SPDX-License-Identifier: MIT
--
-- Follows docs/tutorial.md as its reader does, with luaraft dev in one terminal
-- and bash in another. With SPEC_TREE it uses that rock. The page's blocks:
--
--   ```lua, ```python  a file, if the text before it ends with "as `NAME`:";
--                      what a file holds, after "in `NAME`:"; otherwise new
--                      lines for seats.lua
--   ```diff            an edit of seats.lua
--   ```sh              commands that must succeed
--   ```                lines for dev ("> ") or bash ("$ "), each with its whole
--                      output, in which "…" stands for any text but a remark
--                      or a warning

local Cluster = require "spec.real.cluster"
local Runner = require "spec.real.dev.runner"
local core = require "raft.core"
local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local ROOT = core.file_link "/proc/self/cwd"
local TREE = os.getenv "SPEC_TREE"

-- Sets up a terminal in which only the PATH leads to luaraft.
local PROFILE = [[
export PATH=%s:/usr/bin:$PATH RAFT_LUA=%s HOME=$TMPDIR
unset LUA_PATH LUA_CPATH LUARAFT_TO LUARAFT_TLS XDG_STATE_HOME
]]

local function terminal(dir, command)
  local bin = TREE and TREE .. "/bin" or ROOT .. "/scripts"
  local lua = rawget(_G, "jit") and "jit" or _VERSION:match "%d.%d"
  return Runner.start(dir, {},
    PROFILE:format(shell.typed(bin), lua) .. "exec " .. command)
end

local function remarks_in(text)
  return select(2, text:gsub("remark:", "")) + select(2,
    text:gsub("warning:", ""))
end

local function is_as_shown(out, shown)
  local pattern = shown:gsub("%p", "%%%0"):gsub("…", ".-")
  return out:find("^" .. pattern .. "$") ~= nil
    and remarks_in(out) == remarks_in(shown)
end

local function check(line, out, shown)
  assert(is_as_shown(out, shown),
    ("%s\nthe page shows:\n%s\nit has printed:\n%s"):format(line, shown, out))
end

-- Lists the lines of a transcript, each with its 'prompt', and what is 'shown'.
local function steps_of(text)
  local steps = {}
  for line in text:gmatch "[^\n]*\n" do
    local prompt, typed = line:match "^([$>]) (.*)\n"
    if prompt then
      steps[#steps + 1] = { prompt = prompt, line = typed, shown = "" }
    else
      steps[#steps].shown = steps[#steps].shown .. line
    end
  end
  return steps
end

local Reader = {}
Reader.__index = Reader

function Reader.new()
  local dir = Cluster.folder()
  return setmetatable({ dir = dir, project = dir .. "/seats",
    host = Cluster.host(), bash = terminal(dir, "bash") }, Reader)
end

function Reader:close()
  self.bash.child:close()
  if self.dev then
    self.dev.child:close()
  end
  shell.run("rm -rf -- %s 2> /dev/null", self.dir)
end

-- Runs commands in bash. Returns the output, and whether each has succeeded.
function Reader:run(commands)
  -- Other specs may use the same ports.
  commands = commands:gsub("127%.0%.0%.1( %-%-tls)", self.host .. "%1")
    :gsub("127%.0%.0%.1(:710[%d$]%f[^%d$])", self.host .. "%1")
  self.bash.child:write("failed=0; trap failed=1 ERR\n" .. commands
    .. '\necho "<failed $failed>"\n')
  local out = self.bash:expect "^(.-)<failed "
  return out, self.bash:expect "^(%d)>\n" == "0"
end

-- Returns what dev prints next, as many lines as the page shows. If the killed
-- leader has served the live page, dev also prints a new address.
function Reader:answer(shown)
  local out = ""
  for wanted in shown:gmatch "[^\n]*\n" do
    local line
    repeat
      line = self.dev:expect "^([^\n]*\n)"
    until wanted:find "^live page" or not line:find "^live page"
    out = out .. line
  end
  return out
end

function Reader:command(line, shown)
  if line:find "^luaraft dev" then
    self.dev = terminal(self.project, line)
    return check(line, self:answer(shown), shown)
  elseif line == "export LUARAFT_TO=…" then
    line = self.dev.out:match "export LUARAFT_TO=[^\n]*"
  end
  local out, is_ok = self:run(line)
  if line:find "%-%-dry%-run" then -- on a busy host, it names its steps
    out = out:gsub("luaraft upgrade: %l+ing [^\n]*\n", "")
  end
  out = out:gsub("luaraft %l+: at entry %d+ of [^\n]*\n", "") -- likewise
  check(line, out, shown)
  local shows_failure = shown:find "is broken" ~= nil
  assert(is_ok ~= shows_failure, line .. ": wrong exit code after:\n" .. out)
end

-- Types a line into dev. A reader who is told to wait repeats it.
function Reader:type(line, shown, is_patient)
  local out
  Runner.await(function()
    self.dev.child:write(line .. "\n")
    check(line, self:answer "\n", "> " .. line .. "\n")
    out = self:answer(shown)
    if is_patient and not is_as_shown(out, shown) then
      core.poll({}, {}, 500 * 1000)
      return false
    end
    return true
  end, function() return line .. " still prints " .. out end)
  check(line, out, shown)
  if line == "quit" then
    assert.equal(0, (self.dev:wait()))
    self.dev = nil
  end
end

function Reader:edit(old, new)
  Runner.edit(self.project .. "/seats.lua", old, new)
  if self.dev then
    local shown = "seats.lua: version … runs, with the state kept\n"
    check(new, self:answer(shown), shown)
  end
end

function Reader:patch(diff)
  local old, new = "", ""
  for sign, line in diff:gmatch "(.)([^\n]*\n)" do
    if sign ~= "+" then
      old = old .. line
    end
    if sign ~= "-" then
      new = new .. line
    end
  end
  local text = input.read(self.project .. "/seats.lua")
  local _, places = text:gsub(old:gsub("%p", "%%%0"), "")
  assert.equal(1, places, diff)
  self:edit(old, new)
end

function Reader:follow(prose, language, block)
  local name = prose:match "as `([^`]+)`:%s*$"
  local shown = prose:match "in `([^`]+)`:%s*$"
  if name then
    Runner.save(self.project .. "/" .. name, block)
  elseif shown then
    assert.equal(block, input.read(self.project .. "/" .. shown))
  elseif language == "lua" then
    self:edit("return Seats\n", block .. "\nreturn Seats\n")
  elseif language == "diff" then
    self:patch(block)
  elseif language == "sh" then
    local out, is_ok = self:run(block)
    assert(is_ok, block .. out)
  else
    assert.equal("", language)
    for _, step in ipairs(steps_of(block)) do
      if step.prompt == "$" then
        self:command(step.line, step.shown)
      else
        self:type(step.line, step.shown, prose:find "Wait %a+ seconds")
      end
    end
  end
end

describe("docs/tutorial.md #once", function()
  it("works as printed", function()
    local page, reader = assert(input.read "docs/tutorial.md"), Reader.new()
    finally(function() reader:close() end)
    local blocks = 0
    for prose, language, block in page:gmatch "(.-)```(%a*)\n(.-\n)```\n" do
      reader:follow(prose, language, block)
      blocks = blocks + 1
    end
    assert.equal(select(2, page:gsub("```", "")), 2 * blocks)
  end)
end)
