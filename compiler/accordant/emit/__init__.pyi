from accordant.emit.interface.upgrades import Previous as Previous
from accordant.emit.module import emit as emit
from accordant.emit.output import write_module as write_module
from accordant.emit.python.names import module_name as module_name
