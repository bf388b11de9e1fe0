"""Static checks of the repository (layers, purity, unsafe code, docs) and tests of its tooling.

Most checks are pure functions from source files to violations. Their tests run them on the
repository, and on small examples to show that they can fail.
"""
