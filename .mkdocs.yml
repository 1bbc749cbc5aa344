# The manual as a site; scripts/site builds it. The navigation is the list of
# pages in docs/README.md.
site_name: luaraft
site_dir: build/site
strict: true
use_directory_urls: false
theme:
  name: null
  custom_dir: scripts/lib/site/theme
  include_search_page: true
plugins:
  - search
hooks:
  - scripts/lib/site/hooks.py
markdown_extensions:
  - codehilite:
      guess_lang: false
  - toc:
      permalink: "#"
