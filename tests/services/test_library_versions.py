"""An old Django or SQLAlchemy is refused, since the runtime would use it wrongly."""

import pytest
import sqlalchemy
from accordant_runtime.libraries import require_supported


@pytest.mark.parametrize("version", ["2.0.44", "1.4.54"])
def test_an_old_library_is_refused_with_the_command_that_upgrades_it(monkeypatch, version):
    for supported in ("2.1.0b1", "2.10", "3.0.0"):
        monkeypatch.setattr(sqlalchemy, "__version__", supported)
        require_supported("sqlalchemy", ValueError)
    monkeypatch.setattr(sqlalchemy, "__version__", version)
    with pytest.raises(ValueError, match=f"{version} is too old.*pip install 'sqlalchemy>=2.1'"):
        require_supported("sqlalchemy", ValueError)
