-- SPDX-License-Identifier: MIT

-- The modules that the rock of commit 5fdc1c5 installed, without the prefix
-- "raft.". Many have been renamed since, but the old names must still work.
local INSTALLED = [[
  address admin blame bounds chaos chaos_calls chaos_disk chaos_faults
  chaos_folder chaos_hosts chaos_member chaos_peace chaos_process
  chaos_records chaos_world check check_counterexample check_models
  check_parts check_report check_search check_user cli cli_admin
  cli_arguments cli_chaos cli_check cli_lint cli_readers cli_recover
  cli_sim cli_sim_jobs cli_sim_shrink cli_sim_subjects cli_sim_total
  cli_sim_twice cli_sim_views cli_status cli_wal client client_loop dice
  driver driver_command driver_etcd driver_redis edn history history_file
  inspect json kv lint lint_commands lint_drive lint_source log machine
  machine_error machines.bank machines.queue machines.rooms machines.set
  metrics nemesis nemesis_board nemesis_kinds nemesis_members
  nemesis_needs nemesis_partition nemesis_round node options ordered
  processes quantity real_world recover recover_judge report report_arrow
  report_data report_draw report_html report_list report_logs report_notes
  report_style report_view sandbox sandbox_guard sandbox_pattern
  sandbox_text scenario scenario_file scenario_machine scenario_options
  scenario_verdict schedule schedule_rows service_calls service_operators
  service_owner service_proxy service_ways service_wire service_world
  shrink shrink_chance shrink_cut shrink_rows shrink_some sim sim_client
  sim_cluster sim_faults sim_history sim_profiles sim_swarm textbook trace
  trace_fault turn unsteady weather wording workload workload_judge
  workload_kinds
]]

describe("names of modules", function ()
  local moved = require "raft.compat.moved"
  local old_module = require "raft.compat.old_module"

  it("include the parser and the tokens of 1.0.0", function ()
    assert.is_table((require(moved["raft.lint.syntax.parser"]).read "x = 1"))
    assert.is_table((require(moved["raft.lint.syntax.tokens"]).read "x = 1"))
  end)

  local function find(name)
    for template in package.path:gmatch "[^;]+" do
      local path = template:gsub("%?", (name:gsub("%.", "/")))
      local file = io.open(path)
      if file then
        file:close()
        return path
      end
    end
  end

  it("of commit 5fdc1c5 still lead to a module", function ()
    for short in INSTALLED:gmatch("%S+") do
      local name = "raft." .. short
      if moved[name] and moved[name]:find "%.js$" then
        assert.matches("function ", old_module(name))
      else
        assert.truthy(find(moved[name] or name), name)
      end
    end
  end)

  it("of later commits still lead to a module", function ()
    assert.equal(getmetatable(require("raft.sim").new {}),
      require(moved["raft.sim.world"]))
  end)

  it("that are old give the module of the new name", function ()
    assert.equal(require "raft.support.random", old_module "raft.dice")
  end)

  it("that are old can be required where the rock is installed", function ()
    if os.getenv "SPEC_TREE" then
      assert.equal(require "raft.support.random", require "raft.dice")
      assert.equal(require "raft.check.models", require "raft.check_models")
    end
  end)
end)

describe("the libraries of services in plain Lua", function ()
  for name in ("service atomic arguments records callers"):gmatch "%a+" do
    it("say how to test a file that requires raft." .. name, function ()
      -- Lua 5.1 remembers that a module has failed, and not why.
      for _, other in ipairs { "atomic", "semantics_5" } do
        package.loaded["raft." .. other] = nil
      end
      local ok, message = pcall(require, "raft." .. name)
      assert.is_false(ok)
      assert.matches('To test a file, use raft.unit "FILE"', message, 1, true)
    end)
  end
end)
