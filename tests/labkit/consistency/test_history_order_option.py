"""The ``--order`` option of ``check-history``."""

from labkit.consistency.formats import main


def test_ordering_by_time_names_the_first_line_without_a_time(tmp_path, capsys):
    path = tmp_path / "history.csv"
    path.write_text("process,type,f,value,time\n1,invoke,write,3,10\n1,ok,write,3,\n")

    assert main([str(path), "--model", "register", "--order", "time"]) == 3
    assert "line 3: --order time needs a time" in capsys.readouterr().err
