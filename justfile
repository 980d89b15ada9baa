# Development tasks. CI runs `.ci/run`, which covers `just verify`.

# Everything that must hold before a change lands; writes nothing.
verify: lint doc test

# Formatting and clippy.
lint:
    cargo fmt --all --check
    cargo clippy --workspace --all-targets --all-features -- -D warnings

# The API documentation, without warnings.
doc:
    RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps

# The tests of the gate, the feature suite among them.
test:
    cargo test --workspace --all-features

# One test program, or `lib` for the unit tests, also with the tests that the gate leaves to `.ci/full`.
quick PROGRAM *ARGS:
    TRELLIS_TEST_FULL=1 cargo test --workspace --all-features {{ if PROGRAM == "lib" { "--lib" } else { "--test " + PROGRAM } }} -- {{ARGS}}

# The main job: the feature suite.
features *ARGS:
    cargo test --test cucumber -- {{ARGS}}

# Checks the feature suite without starting anything.
check:
    cargo test --test cucumber -- --dry-run

# Checks that the Cucumber extension of VS Code finds every step; needs Node.js 26.
editor:
    npm ci --prefix .ci/node --ignore-scripts --no-audit --no-fund
    node .ci/node/editor.mjs .

# Licences, sources and advisories of dependencies; needs `cargo install cargo-deny`.
deny:
    cargo deny check licenses bans sources
    if cargo deny fetch db; then cargo deny check advisories; else echo 'skipped: advisories, since their database cannot be reached'; fi

# Benchmarks, as ratios within one run, each with the profile that its program ships with.
bench:
    cargo bench --workspace --exclude projection
    cargo bench -p projection --profile dist

# The archives of a release, with their checksums and installer; needs jq and `pip install -r .ci/zig.txt`.
dist:
    .ci/dist

# Builds the command of the last release, or of an earlier one, once, and prints its path.
previous RELEASE="":
    @.ci/previous {{RELEASE}}

# The book; needs `cargo install mdbook`.
book:
    mdbook build docs

# Applies the automatic fixes.
fix:
    cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
    cargo fmt --all
