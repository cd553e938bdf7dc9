# Publishes the website (docs/website.md). Not yet run on GitHub.
name: pages

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: pages
  cancel-in-progress: false

jobs:
  settings:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions:
      pages: read
    outputs:
      source: ${{ steps.pages.outputs.source }}
    steps:
      - name: Find out whether Pages is set up
        id: pages
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if ! source=$(gh api "repos/$GITHUB_REPOSITORY/pages" --jq .build_type 2>error); then
            grep -q "HTTP 404" error || { cat error; exit 1; }
            source=none
          fi
          echo "source=$source" >>"$GITHUB_OUTPUT"
          if [ "$source" != workflow ]; then
            echo "::notice::The website was not built. Set the source of Pages to GitHub Actions."
          fi

  build:
    needs: settings
    if: needs.settings.outputs.source == 'workflow'
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Install the sandbox, in which the sample class is graded
        run: |
          sudo apt-get -qq update && sudo apt-get -qq install --yes --no-install-recommends bubblewrap
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -e "$setting" ]; then echo 0 | sudo tee "$setting"; fi
      # Each notebook in the cache has a key of its own, so a build can start from any earlier cache.
      - uses: actions/cache@v5
        with:
          path: build/site-cache
          key: site-${{ hashFiles('constraints.txt') }}-${{ github.sha }}
          restore-keys: site-${{ hashFiles('constraints.txt') }}-
      - run: make site REPOSITORY="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
      - uses: actions/upload-pages-artifact@v5
        with:
          path: build/site

  deploy:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
