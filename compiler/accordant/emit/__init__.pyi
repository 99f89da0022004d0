from accordant.emit.module import emit as emit
from accordant.emit.names import module_name as module_name
from accordant.emit.output import write_module as write_module
from accordant.emit.upgrades import Previous as Previous
