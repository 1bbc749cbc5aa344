-- SPDX-License-Identifier: MIT
--
-- The C files compile with the headers of musl, the C library of Alpine.

local helper = require "spec.support.helper"
local shell = require "raft.support.shell"

-- The compiler sees the headers of Linux and of our libraries, but not glibc's.
local CHECK = [[
  dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT
  own=/usr/include/$(gcc -print-multiarch)
  mkdir "$dir/own"
  ln -s "$own"/asm "$own"/openssl "$own"/lua5.4* "$dir/own"
  for name in linux asm-generic openssl 'uv*' 'msgpack*' 'xxh*' 'microhttpd*'
  do ln -s /usr/include/$name "$dir"; done
  musl-gcc -fsyntax-only -Wall -Wextra -Werror -D_GNU_SOURCE -Icore -I. \
    -I/usr/include/lua5.4 -isystem "$dir" -isystem "$dir/own" \
    $(grep -rlE --include='*.c' %s core bindings)]]

describe("musl #once #all", function ()
  it("compiles the files that call the system, or all", function ()
    local wanted = helper.full and "." or "<(unistd|sys/.*)[.]h>"
    assert.same({ true, "" }, { shell.finish(CHECK, wanted) })
  end)
end)
