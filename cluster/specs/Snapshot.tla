------------------------------ MODULE Snapshot ------------------------------
(* A follower catches up from a snapshot while its leader takes writes and trims its log.  The code is
   cluster/node/replicas/transfer.py, cluster/store/snapshot.py and cluster/core/partition/retention.py.

   An entry writes its own slot number to one key.  Size limits and timeouts of holds are left out. *)
EXTENDS Naturals, Sequences

CONSTANTS KeyMax, SlotMax, Bugs

VARIABLES
  log,          \* the leader's committed entries: the key that each writes
  trimmed,      \* it has dropped those up to here
  copy,         \* the open snapshot: its slot, and the values that the follower has read so far
  hold,         \* the leader keeps the log after this slot
  applied,      \* the follower's position
  rows,         \* and its rows
  installed     \* it has installed a snapshot

vars == <<log, trimmed, copy, hold, applied, rows, installed>>

Keys == 1..KeyMax
Bug(name) == name \in Bugs
NONE == [slot |-> 0, read |-> <<>>]
Max(S) == CHOOSE x \in S : \A y \in S : y <= x
RowsAt(slot) == [key \in Keys |-> Max({0} \cup {at \in 1..slot : log[at] = key})]

Write(key) ==
  /\ Len(log) < SlotMax /\ log' = Append(log, key)
  /\ UNCHANGED <<trimmed, copy, hold, applied, rows, installed>>

Trim ==
  /\ \E slot \in trimmed + 1..Len(log) : (slot <= hold \/ Bug("NoHold")) /\ trimmed' = slot
  /\ UNCHANGED <<log, copy, hold, applied, rows, installed>>

(* Also after a restart of the follower, which discards a partial copy.  An offer may arrive late, so the follower
   need not be behind the trimmed log. *)
Open ==
  /\ applied < Len(log) /\ ~installed
  /\ copy' = [slot |-> Len(log), read |-> <<>>] /\ hold' = Len(log)
  /\ UNCHANGED <<log, trimmed, applied, rows, installed>>

Read ==
  /\ copy # NONE /\ Len(copy.read) < KeyMax
  /\ copy' = [copy EXCEPT !.read = Append(@, RowsAt(IF Bug("NoCopyOnWrite") THEN Len(log) ELSE copy.slot)[Len(@) + 1])]
  /\ UNCHANGED <<log, trimmed, hold, applied, rows, installed>>

Install ==
  /\ Len(copy.read) = KeyMax /\ (copy.slot > applied \/ Bug("InstallOlder"))
  /\ rows' = copy.read /\ applied' = Max({applied, copy.slot}) /\ copy' = NONE /\ installed' = TRUE
  /\ hold' = IF Bug("ReleaseAtInstall") THEN SlotMax ELSE hold
  /\ UNCHANGED <<log, trimmed>>

Apply ==
  /\ trimmed <= applied /\ applied < Len(log)
  /\ applied' = applied + 1 /\ rows' = [rows EXCEPT ![log[applied']] = applied'] /\ hold' = Max({hold, applied'})
  /\ UNCHANGED <<log, trimmed, copy, installed>>

Init ==
  /\ log = <<>> /\ trimmed = 0 /\ copy = NONE /\ hold = SlotMax
  /\ applied = 0 /\ rows = [key \in Keys |-> 0] /\ installed = FALSE

Spec == Init /\ [][Trim \/ Open \/ Read \/ Install \/ Apply \/ \E key \in Keys : Write(key)]_vars

RowsMatchPosition == rows = RowsAt(applied)

OneCopyIsEnough == installed => trimmed <= applied
=============================================================================
