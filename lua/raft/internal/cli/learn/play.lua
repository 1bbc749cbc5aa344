-- SPDX-License-Identifier: MIT
--
-- play.lua - the subcommand luaraft play: a simulated cluster in the browser.

local core = require "raft.core"
local flags = require "raft.internal.cli.flags"
local parsers = require "raft.internal.cli.parsers"
local shell = require "raft.internal.support.shell"
local system = require "raft.internal.support.system"

local OK, FAILED, USAGE = 0, 1, 2
local WAIT_MS = 200 -- between two looks for Ctrl-C

-- Unlike the address of a member, this one may have the port 0: any free port.
local function parse_listen(text)
  local host, port = text:match "^(.*):(%d+)$"
  local ok, message = parsers.address(port == "0" and host .. ":1" or text)
  return ok and { host = host, port = port }, message
end

---@class raft.cli.command.play: raft.cli.Command
local command = {
  name = "play", group = "learn",
  summary = "Open a simulated cluster in the browser.",
  flags = {
    { "file", "A scenario, a shrunk run, a machine, a program, or the name of a"
      .. " story such as `figure_8`.", args = "?" },
    { "--machine NAME", "Instead of FILE: the members' machine, a module or a"
      .. " file.", implied = "raft.kv" },
    { "--challenge NAME", "Instead of FILE: begin with this challenge, such as"
      .. " `step_down`." },
    { "--members N", "How many members vote at the start, up to 15.",
      parse = parsers.number(15), implied = "as in the file, or 5" },
    { "--seed N", "The seed of the run.", parse = parsers.seed,
      implied = "the file's seed or 1" },
    flags.BUG,
    { "--listen HOST:PORT", "Address at which the page is served.",
      parse = parse_listen, implied = "a free port of 127.0.0.1" },
    { "--no-open", "Only print the URL, and open no browser." },
  },
  exit_codes = {
    [0] = "Ctrl-C has ended it.",
    [1] = "It cannot listen at the address.",
    [2] = "Wrong usage, or the file does not load.",
  },
  runs_user_code = true,
}

local function choice_of(args)
  local challenge =
    require("raft.internal.learn.play.requests").challenge(args.challenge)
  local is_story = require("raft.internal.learn.play.stories").has(args.file)
  if (args.file and 1 or 0) + (args.machine and 1 or 0)
     + (args.challenge and 1 or 0) > 1 then
    return nil, "expected one of FILE, --machine and --challenge, got more"
  elseif args.challenge and not challenge then
    local names = {}
    for i, one in ipairs(require "raft.internal.learn.play.challenges") do
      names[i] = one.name
    end
    return nil, "--challenge: " .. select(2,
      parsers.one_of(names)(args.challenge))
  elseif challenge and (args.bug or args.members) then
    return nil, "a challenge has its own cluster: expected neither --bug nor"
      .. " --members"
  elseif args.bug then
    local ok, message = require("raft.internal.support.bug").check(args.bug)
    if not ok then
      return nil, "--bug: " .. message
    end
  end
  return { file = not is_story and args.file or nil, challenge = challenge,
    story = is_story and args.file or nil, machine = args.machine,
    members = args.members, seed = args.seed and args.seed.first,
    bug = args.bug }
end

local function open_browser(url)
  local browser = os.getenv "BROWSER" or ""
  if browser == "" then
    browser = system.browser() or "true"
  end
  shell.run("%s %s < /dev/null > /dev/null 2>&1 &", browser, url)
end

local function serve(console, play, args)
  local routes = require "raft.internal.learn.play.server"
  local at = args.listen or { host = "127.0.0.1", port = "0" }
  local server, port = core.web_listen(at.host:gsub("[%[%]]", ""), at.port)
  if not server then
    console.err(("luaraft play: cannot listen on %s:%s: %s\n"):format(at.host,
      at.port, port))
    return FAILED
  end
  local token = routes.new_token()
  local handler = routes.handler(play, token, at.host)
  local url = ("http://%s:%d/?token=%s"):format(at.host == "0.0.0.0"
    and "127.0.0.1" or at.host == "[::]" and "[::1]" or at.host, port, token)
  if not args.no_open then
    open_browser(url)
  end
  core.sim_interrupt(true, true)
  console.out(url .. "\n")
  console.err "Open this URL in a browser. Ctrl-C ends the play.\n"
  while not core.sim_interrupted() do
    -- The server goes on after an error, so that the play can still be saved.
    local ok, problem = pcall(server.serve, server, handler, WAIT_MS)
    if not (ok or core.sim_interrupted()) then
      console.err(("luaraft play: internal error: %s\n"):format(
        tostring(problem)))
    end
  end
  core.sim_interrupt(false)
  server:close()
  return OK
end

---@type raft.cli.Run
function command.run(console, args)
  local choice, message = choice_of(args)
  local play
  if choice then
    play, message = require("raft.internal.learn.play.requests").new(choice)
  end
  if not play then
    console.err(("luaraft play: %s\n"):format(message))
    return USAGE
  end
  local code = serve(console, play, args)
  play:close()
  return code
end

return command
