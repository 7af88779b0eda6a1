"""A pytest plug-in that appends NAME, OUTCOME and the markers of each case to the file $OUTCOMES."""

import os
from collections.abc import Generator

import pytest


# It is the outermost wrapper, since other plug-ins fail a case that differs from its recording.
@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if call.when == "call" or not report.passed:
        markers = " ".join(marker.name for marker in item.iter_markers())
        with open(os.environ["OUTCOMES"], "a") as outcomes:
            print(item.nodeid, report.outcome, markers, sep="\t", file=outcomes)
    return report
