// Raft's interface uses node ids and log positions from `Basics`. This re-export saves users a second import.
@_exported public import MillraceBasics
