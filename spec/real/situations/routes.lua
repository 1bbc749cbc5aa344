-- SPDX-License-Identifier: MIT
--
-- routes.lua - how clients reach members. The balancers run the recipes of
-- docs/reference/balancers.md, with other addresses.

local whole_file = require "spec.support.whole_file"

local PAGE = whole_file.read "docs/reference/balancers.md"

local routes = {}

--- The ingress's host name, which spec/fixture/one_name.c resolves.
routes.NAME = "raft.test"

--- The port of every recipe.
routes.PORT = 8080

--- A configuration of nginx, without the content of its block http.
routes.NGINX = [[
daemon off; master_process off; pid nginx.pid; error_log stderr warn;
events {}
http {
  access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp;
  uwsgi_temp_path temp; scgi_temp_path temp;
  %s
}
]]

--- Returns the command that runs nginx with a configuration file.
function routes.nginx(path)
  return { "/usr/sbin/nginx", "-e", "stderr", "-p", path:match "^.*/",
    "-c", path }
end

--- Returns the command that runs HAProxy with a configuration file.
function routes.haproxy(path)
  return { "/usr/sbin/haproxy", "-db", "-n", "400", "-f", path }
end

--- Returns the first block in a language after a heading of the page.
function routes.recipe(heading, language)
  return (assert(PAGE:match(("\n## %s\n.-```%s\n(.-)```"):format(heading,
    language)), heading))
end

-- A later recipe for HAProxy replaces one section of the first.
local function haproxy_with(heading)
  local section = routes.recipe(heading, "haproxy")
  return (routes.recipe("A balancer", "haproxy")
    :gsub(section:match "%l+" .. ".-\n\n", section, 1))
end

---@class spec.situations.Route
---@field balancer (fun(path: string): string[])? nil: a list of the members
---@field text string? the balancer's configuration
---@field is_http boolean? it chooses a member for each HTTP request
---@field leads_to_leader boolean? no follower serves the clients
---@field has_tls boolean?
---@field drops boolean? the members' own addresses drop the clients' packets.
--- Behind other balancers, they refuse the clients' connections

---@type table<string, spec.situations.Route>
routes.by_name = {
  list = { leads_to_leader = true },
  tcp = { balancer = routes.haproxy,
    text = routes.recipe("A balancer", "haproxy") },
  leader = { balancer = routes.haproxy, leads_to_leader = true,
    text = (routes.recipe("A balancer", "haproxy"):gsub("[^\n]*backup%S*", "")
      :gsub("option httpchk %S+", PAGE:match "`(option httpchk .-)`")) },
  http_haproxy = { balancer = routes.haproxy, is_http = true,
    text = haproxy_with "An HTTP proxy" },
  http_nginx = { balancer = routes.nginx, is_http = true, drops = true,
    text = routes.NGINX:format(routes.recipe("An HTTP proxy", "nginx")) },
  ingress = { balancer = routes.haproxy, has_tls = true, drops = true,
    text = (haproxy_with "An ingress that routes by name"
      :gsub("raft%.example%.com", routes.NAME)) },
}

return routes
