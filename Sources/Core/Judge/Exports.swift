// The judge decides the operations of this module.
@_exported public import MillraceOperations
