"""Run the same processes on a release and on the current code, and compare what arrives.

The release's examples and generated processes must give the same rows, requests and files, apart
from the order of JSON fields. How a trigger reads its source is not compared. CI runs one seed, and
this command runs all combinations:

    MOLECULE_TEST_RESULT_SEEDS=9 ./dev test tests/upgrade/results -o faulthandler_timeout=0
"""
