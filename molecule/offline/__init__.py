"""Operations on the files of stopped nodes: inspect, restore a backup, recover one survivor.

The CLI runs this package as a subprocess, with JSON on stdin and stdout. Nothing here contacts a
cluster, so no quorum is needed.
"""
