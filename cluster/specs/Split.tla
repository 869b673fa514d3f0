------------------------------- MODULE Split -------------------------------
(* A group is split under writes, or the plan is aborted.  The code is cluster/node/replicas/splits/ and
   cluster/node/control/splits/work.py.

   The two children are alike, so one is modelled.  Each group's log is what the model Group shows it to be, and rows
   are the number of the parent's writes that they include.  Requests may arrive at any later time. *)
EXTENDS Naturals

CONSTANTS Nodes, WritesMax, Bugs

VARIABLES
  written,      \* committed writes of the parent
  parent,       \* what its log has decided of the plan: "open", "split" or "fenced"
  born,         \* the child's first entry is committed
  catalog,      \* "planned", "aborted", "decided" or "retired"
  node          \* by node: what its replica of the parent has applied, its copy, and the child's rows

vars == <<written, parent, born, catalog, node>>

Bug(name) == name \in Bugs
NONE == WritesMax + 1

Write ==
  /\ written < WritesMax /\ (parent # "split" \/ Bug("WriteAfterSplit"))
  /\ written' = written + 1 /\ UNCHANGED <<parent, born, catalog, node>>

Decide == parent = "open" /\ parent' \in {"split", "fenced"} /\ UNCHANGED <<written, born, catalog, node>>

Bear == parent = "split" /\ born' = TRUE /\ UNCHANGED <<written, parent, catalog, node>>

Record ==
  /\ \/ catalog = "planned" /\ parent = "split" /\ catalog' = "decided"
     \/ catalog = "planned" /\ (parent = "fenced" \/ (Bug("AbortWithoutFence") /\ parent = "open")) /\ catalog' = "aborted"
     \/ /\ catalog = "decided" /\ catalog' = "retired"
        /\ \A n \in Nodes : node[n].rows # NONE /\ (node[n].durable \/ Bug("RetireBeforeCheckpoint"))
  /\ UNCHANGED <<written, parent, born, node>>

(* What a node may become.  A copy follows what the parent's replica applies, and does not survive a restart. *)
Steps(me) ==
  LET When(condition, next) == IF condition THEN {next} ELSE {}
      empty == born /\ me.rows = NONE
  IN When(me.applied < written, [me EXCEPT !.applied = @ + 1])
     \cup When(me.applied = written /\ parent = "split", [me EXCEPT !.stopped = TRUE])
     \cup When(catalog # "retired", [me EXCEPT !.copied = TRUE])
     \cup When(empty /\ me.copied /\ (me.stopped \/ Bug("InheritEarly")), [me EXCEPT !.rows = me.applied])
     \cup UNION {When(empty, [me EXCEPT !.rows = node[peer].rows]) : peer \in Nodes}
     \cup When(me.rows # NONE, [me EXCEPT !.durable = TRUE])
     \cup {[me EXCEPT !.copied = FALSE, !.rows = IF me.durable THEN @ ELSE NONE]}

Step(n) == \E next \in Steps(node[n]) : node' = [node EXCEPT ![n] = next] /\ UNCHANGED <<written, parent, born, catalog>>

Init ==
  /\ written = 0 /\ parent = "open" /\ born = FALSE /\ catalog = "planned"
  /\ node = [n \in Nodes |-> [applied |-> 0, stopped |-> FALSE, copied |-> FALSE, rows |-> NONE, durable |-> FALSE]]

Spec == Init /\ [][Write \/ Decide \/ Bear \/ Record \/ \E n \in Nodes : Step(n)]_vars

ChildHasEveryWrite == \A n \in Nodes : node[n].rows \in {NONE, written}

KeysHaveAnOwner ==
  /\ catalog = "aborted" => parent # "split"
  /\ catalog = "retired" => \E n \in Nodes : node[n].rows # NONE
=============================================================================
