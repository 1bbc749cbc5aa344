-- SPDX-License-Identifier: MIT
--
-- go.lua - builds a program in Go: the package of a file "NAME.go".
--
-- The binary lands in .luaraft beside that file. Each scenario that is loaded
-- builds it again, so no run uses an old one; Go's cache makes that quick.

local input = require "raft.internal.support.input"
local shell = require "raft.internal.support.shell"

local go = {}

local HERE = input.here()

local function build(dir)
  return shell.finish([[
    unset CDPATH GOOS GOARCH
    if ! command -v go > /dev/null; then
      echo "expected the command go (1.19 or later) on the PATH, found none:" \
        "install Debian's golang-go, or see https://go.dev/dl/"
      exit 1
    fi
    inspect=$(cd -- %s && pwd)/inspect.go
    cd -- %s
    mkdir -p .luaraft
    echo '*' > .luaraft/.gitignore
    cache=$(go env GOCACHE)
    if [ "$cache" = off ] || ! mkdir -p "$cache" 2> /dev/null ||
       [ ! -w "$cache" ]; then
      export GOCACHE="$PWD/.luaraft/cache"
    fi
    go build -buildvcs=false -o .luaraft/program .
    go build -buildvcs=false -o .luaraft/inspect "$inspect"
    go list -buildvcs=false -deps -f '{{if and .Module .Module.Main}}
      {{- range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}' . |
      tr '\n' '\0' | xargs -0 .luaraft/inspect]], HERE .. "go/inspect", dir)
end

--- Builds a program. Raises an error with the compiler's lines if that fails.
---@param directory string the scenario's directory with a slash, or ""
---@param file string the scenario's option 'program'
---@return string[] command to be started in 'directory'
function go.command(directory, file)
  local dir = file:match "^.*/" or "./"
  local ok, said = build(dir:find "^/" and dir or directory .. dir)
  if not ok then
    error(("cannot build %s:\n%s"):format(file:match "[^/]*$",
      (said:gsub("^# [^\n]*\n", ""))), 0)
  end
  return { dir .. ".luaraft/program" }
end

return go
