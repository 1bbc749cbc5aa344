-- SPDX-License-Identifier: MIT
--
-- Tests scripts/release in a copy of the checkout. Every program that could
-- reach a registry is replaced by a stub while the script publishes.

local Cluster = require "spec.real.cluster"
local raft = require "raft"
local whole_file = require "spec.support.whole_file"

local TAG, NAME = "v" .. raft.version, "luaraft-" .. raft.version
local HOME = "https://example.org/Owner/Name"
local CONTEXT = "GITHUB_SERVER_URL=https://example.org GITHUB_ACTOR=actor"
  .. " GITHUB_REPOSITORY=Owner/Name GITHUB_ACTIONS= "
local WORKFLOW = whole_file.read ".github/workflows/release.yml"

-- luarocks takes long over each file, so below --full the copy has only a few.
-- Its command is then a stub, and so is the compiler, which makes empty files.
local FEW = [[core/base/release.h bindings/python bindings/javascript LICENSE \
  README.md luaraft-scm-1.rockspec scripts/release scripts/rock scripts/lib \
  scripts/luarocks-offline.lua scripts/chaos/bridge.lua core/base/slice.c \
  scripts/machines/plain.lua scripts/gallery/install scripts/paper/terms.lua \
  lua/raft/init.lua lua/raft/lab/stages/01 \
  lua/raft/internal/cli/project/template spec/bugs/clients spec/tla/Raft.tla \
  spec/tla/Model.cfg docs/clients docs/deploy/Containerfile \
  docs/examples/exchange docs/examples/registry]]
local COMMAND = '#!/usr/bin/env lua\nprint("luaraft " .. os.getenv "REPORTED")'
local COMPILER = [[
#!/bin/sh
while [ $# -gt 0 ]; do
  [ "$1" != -o ] || : > "$2"
  shift
done
]]

-- The uploaders. They log their arguments, and keep what they get in $STORE.
-- A command fails if it contains $BROKEN.
local UPLOADER = [[
#!/bin/sh
set -e
call="${0##*/} $*"
echo "$call" >> "$STORE/calls"
case $call in
  *"${BROKEN:-nothing}"*) exit 1 ;;
  "gh release view"*) test -e "$STORE/release" ;;
  "gh release create"*) mkdir "$STORE/release" ;;
  "gh release download"*) cat "$STORE/release/$5" ;;
  "gh release upload"*) set -C; cat "$4" > "$STORE/release/$4" ;;
  luarocks*) test "$4" = s3cret; cp "$5" "$6" "$STORE" ;;
  twine*) test "$TWINE_PASSWORD" = s3cret ;;
  "npm view"*) cat "$STORE/shasum" ;;
  "npm config"*) echo https://example.org/npm/ ;;
  "npm publish"*)
    cp "$3" "$STORE"; set -C; sha1sum "$4" | cut -c -40 > "$STORE/shasum" ;;
  "podman login"*) grep -qx s3cret ;;
  "podman pull"*) test -e "$STORE/image" ;;
  "podman build"*) test -e "$5" ;;
  "podman run"*) echo "luaraft $REPORTED" ;;
  "podman push"*) mkdir "$STORE/image" ;;
esac
]]

local function run(format, ...)
  local code, text = Cluster.sh(format:format(...))
  assert.equal(0, code, text)
  return text
end

-- Returns a new directory, whose "checkout" has the files of these pathspecs,
-- and 'command' as scripts/luaraft if that is given.
local function copy(paths, command)
  local dir = Cluster.folder()
  run("mkdir %s/checkout; git ls-files -z %s | tar -cf - --null -T - |"
    .. " tar -xf - -C %s/checkout", dir, paths, dir)
  if command then
    whole_file.write(dir .. "/checkout/scripts/luaraft", command)
  end
  run("cd %s/checkout; git init -q; git add .; git -c user.name=spec"
    .. " -c user.email=spec@localhost commit -q -m spec", dir)
  return dir
end

describe("scripts/release #once", function ()
  it("refuses a tag that is not the version", function ()
    assert.same({ 1, "scripts/release: expected " .. TAG
      .. " as the tag, got v0.1\n" },
      { Cluster.sh "scripts/release --dry-run v0.1" })
  end)

  it("gets secrets only in a job after the tests", function ()
    local tests, uploads = WORKFLOW:match "^(.*)\n  publish:\n(.*)$"
    assert.matches("- run: scripts/test\n", tests, 1, true)
    assert.not_matches("secrets%.", tests)
    assert.not_matches(": write", tests)
    assert.matches("^    needs: build\n", uploads)
  end)

  it("compiles and installs the whole source rock #full", function ()
    local dir = copy "."
    finally(function () run("rm -rf %s", dir) end)
    assert.matches("published nothing\n$",
      run("GITHUB_REPOSITORY= %s/checkout/scripts/release --dry-run %s", dir,
        TAG))
  end)

  describe("after a dry run #all", function ()
    local dir, files
    local secrets = {} -- by target: the variable that the workflow sets
    for target, name in WORKFLOW:gmatch '" (%l+)\n +env:\n +([%u_]+):' do
      secrets[target] = name
    end

    local function dry_run(at, reported)
      return Cluster.sh(("%s RAFT_CC=gcc REPORTED=%s PATH=%s/cc:$PATH"
        .. " %s/checkout/scripts/release --dry-run %s")
        :format(CONTEXT, reported, dir, at, TAG))
    end

    -- Returns the exit code, the output and the calls of the uploaders.
    local function publish(target, variables)
      whole_file.write(dir .. "/store/calls", "")
      local code, text = Cluster.sh(("%s %s=s3cret REPORTED=%s STORE=%s/store"
        .. " PATH=%s/bin:$PATH %s %s/checkout/scripts/release --publish %s %s")
        :format(CONTEXT, secrets[target], raft.version, dir, dir,
        variables or "", dir, TAG, target))
      assert.not_matches("s3cret", text)
      return code, text, whole_file.read(dir .. "/store/calls")
    end

    local function published(target)
      local code, text, calls = publish(target)
      assert.equal(0, code, text)
      assert.matches("release: published " .. target .. "\n$", text)
      return calls
    end

    lazy_setup(function ()
      dir = copy(FEW, COMMAND)
      files = dir .. "/checkout/build/release-files"
      whole_file.write(dir .. "/gcc", COMPILER)
      whole_file.write(dir .. "/stub", UPLOADER)
      run("cd %s; mkdir bin cc; chmod +x gcc stub; mv gcc cc; for name in gh"
        .. " luarocks twine npm podman; do cp stub bin/$name; done", dir)
      local code, text = dry_run(dir, raft.version)
      assert.equal(0, code, text)
    end)

    lazy_teardown(function ()
      run("rm -rf %s", dir)
    end)

    before_each(function ()
      run("rm -rf %s/store; mkdir %s/store", dir, dir)
    end)

    it("has each file, with the repository's address", function ()
      run("cd %s; ls %s.tar.gz %s-1.src.rock *.tgz python/*.tar.gz"
        .. " python/*.whl", files, NAME, NAME)
      assert.matches(('url = "%s/releases/download/%s/%s.tar.gz"'):format(HOME,
        TAG, NAME), run("cat %s/*.rockspec", files), 1, true)
    end)

    it("builds the same bytes for a second run #full", function ()
      run("cp -r %s %s/store/first", files, dir)
      assert.equal(0, (dry_run(dir, raft.version)))
      run("diff -r -x python %s %s/store/first", files, dir)
    end)

    it("leaves no files if the installed rock is wrong #full", function ()
      local other = copy(FEW, COMMAND)
      finally(function () run("rm -rf %s", other) end)
      local code, text = dry_run(other, "0.1")
      assert.equal(1, code)
      assert.matches("as the rock's version, got luaraft 0.1\n$", text)
      assert.equal("", run("ls %s/checkout/build", other))
    end)

    for _, target in ipairs { "archive", "rock", "python", "npm", "image" } do
      it("skips and names " .. target .. " without its secret", function ()
        assert.same({ 0, ("release: skipped %s: %s is not set\n"):format(target,
          secrets[target]), "" }, { publish(target, secrets[target] .. "=") })
      end)
    end

    it("refuses files that name another repository", function ()
      local code, _, calls = publish("rock", "GITHUB_REPOSITORY=Owner/Fork")
      assert.same({ 1, "" }, { code, calls })
    end)

    it("completes a release whose upload has failed half way", function ()
      local code, _, calls = publish("archive", "BROKEN=.src.rock")
      assert.equal(1, code)
      assert.not_matches("draft=false", calls)
      calls = published "archive"
      assert.equal(1, select(2, calls:gsub("release upload", "")))
      assert.matches("--draft=false\n$", calls)
      run("cd %s; for file in %s*; do cmp $file %s/store/release/$file || exit;"
        .. " done", files, NAME, dir)
    end)

    it("never replaces a published archive", function ()
      local archive = ("%s/store/release/%s.tar.gz"):format(dir, NAME)
      published "archive"
      whole_file.write(archive, "of another commit")
      assert.not_equal(0, (publish "archive"))
      assert.equal("of another commit", whole_file.read(archive))
    end)

    it("uploads the source rock, and no other", function ()
      assert.equal(("luarocks upload --force --temp-key s3cret %s-1.rockspec"
        .. " %s-1.src.rock\n"):format(NAME, NAME), published "rock")
    end)

    it("uploads those files for Python that are missing", function ()
      assert.matches("%-%-skip%-existing %S+%.tar%.gz %S+%.whl\n$",
        published "python")
    end)

    it("publishes to npm once, and notices another package", function ()
      assert.matches("npm publish", published "npm")
      assert.equal("//example.org/npm/:_authToken=${NPM_TOKEN}\n",
        whole_file.read(dir .. "/store/npmrc"))
      assert.not_matches("npm publish", published "npm")
      whole_file.write(dir .. "/store/shasum", "another")
      assert.not_equal(0, (publish "npm"))
    end)

    it("pushes the image once, and only if it runs", function ()
      assert.equal(1, (publish("image", "REPORTED=")))
      assert.matches("push ghcr.io/owner/name:" .. raft.version,
        published "image", 1, true)
      assert.not_matches("push", published "image")
    end)
  end)
end)
