"""The maintainers' tools: test runner, linters, benchmarks, documentation and releases. The wheel has none of them."""
