import sys

from tests.helpers.places import ROOT

sys.path.append(str(ROOT / ".ci"))  # its modules import each other by their plain names
