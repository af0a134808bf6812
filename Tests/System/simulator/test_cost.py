"""Instructions and allocations of each operation may not grow beyond bench/cost.json."""

import pytest

from processes import ROOT, Command


@pytest.mark.slow
@pytest.mark.needs("valgrind")
def test_no_operation_has_become_more_expensive():
  print(Command(f"{ROOT}/bench/run").expect(0, "", "cost"))
