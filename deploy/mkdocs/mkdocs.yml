# For deploy/manual. hooks.py takes the menu from docs/README.md, so this file lists no pages.
site_name: Ananta
docs_dir: ../../docs
site_dir: ../../build/manual
use_directory_urls: false # a browser finds no index.html by itself under file://
hooks: [hooks.py]

# The search of MkDocs and that of Material run in a web worker, which a browser refuses under file://. This theme has its own.
plugins: []
theme:
  name: null
  custom_dir: theme
