------------------------------- MODULE Group -------------------------------
(* One replication group: Paxos on logs, in primary order, with voters that change, log replicas that stand in for
   them, and the archive.  The code is cluster/core/paxos; group.py has the theory.

   An entry is <<ballot, configuration>>: the ballot of the leader that proposed it, and the number of the
   configuration that is active from it on, which is the one before unless the entry is a change.  (slot, ballot)
   names an entry, so values are not modelled.

   Nor are messages.  A member that has promised ballot b takes no part in lower ones.  So nothing that it does
   afterwards can reach another that has yet to answer for b, and every run is equal to one in which
     - all who promise b to a candidate do so in the same step, and leaders are elected in the order of their ballots;
     - all who made an entry decided under b hold it at the same moment, and still follow b.
   A leader's log only grows: an Accept that was lost, doubled or late is some prefix of it.  A candidate that fails,
   and a replica that crashes but keeps its disk, only do nothing from then on. *)
EXTENDS Naturals, Sequences, FiniteSets, TLC

CONSTANTS
  s1, s2, s3, s4,  \* replicas that hold log and rows
  l1, l2,          \* log replicas
  Replicas,        \* those that take part
  Configs,         \* configurations by number, each the set of its voter sets: two while it is joint
  Follows,         \* by configuration, the numbers of those that may be proposed after it
  BallotMax,
  SlotMax,
  Writes,          \* whether there is more in the log than changes of voters: data, of which log replicas drop the old
  LossesMax,       \* disks that may be lost
  Bugs             \* names of guards that are left out

VARIABLES
  promised,        \* by replica: the highest ballot promised
  log,             \* by replica: what it has durably
  lost,            \* replicas that lost their memory
  leads,           \* by ballot: its leader's log; empty before there is one
  commit,          \* by ballot: how much of it is decided
  trimmed,         \* by replica: it dropped the slots up to here
  archived         \* the log that the archive holds

vars == <<promised, log, lost, leads, commit, trimmed, archived>>

Archive == FALSE   \* whether there is one; a case may say otherwise

Ballots == 1..BallotMax
LogReplicas == Replicas \cap {l1, l2}
Storage == Replicas \ LogReplicas
Zone(r) == CASE r \in {s1, l1} -> "a" [] r \in {s2, l2} -> "b" [] OTHER -> "c"
Bug(name) == name \in Bugs
Max(S) == CHOOSE n \in S : \A m \in S : m <= n
Min(S) == CHOOSE n \in S : \A m \in S : n <= m

(* --- logs --- *)

Last(l) == IF l = <<>> THEN <<0, 1>> ELSE l[Len(l)]
Active(l) == Last(l)[2]
Holds(l, m, n) == Len(l) >= n /\ (n > 0 => l[n][1] = m[n][1])
Less(l, m) ==
  IF Bug("LongestLogWins") THEN Len(l) < Len(m)
  ELSE Last(l)[1] < Last(m)[1] \/ (Last(l)[1] = Last(m)[1] /\ Len(l) < Len(m))

(* --- quorums --- *)

Voters(c) == UNION Configs[c]
Majority(Q, c) == \A V \in Configs[c] : 2 * Cardinality(Q \cap V) > Cardinality(V)
Zones(Q) == {Zone(r) : r \in Q}
(* Log replicas stand in for s3, which then has no vote; its copy counts for its zone. *)
Counted(V) == IF V \cap LogReplicas = {} THEN V ELSE V \cup {s3}
TwoZones(Q, c) == \A V \in Configs[c] : Cardinality(Zones(V)) > 1 => Cardinality(Zones(Q \cap Counted(V))) > 1
OnStorage(Q, c) == \A V \in Configs[c] : Q \cap V \cap Storage # {}

(* --- phase 1 --- *)

(* Whether q can lead with the log that r promised: as a storage voter, and where it has what r dropped, or reads
   that from the archive (cluster/node/archive/missing_log.py). *)
CanLead(q, r) ==
  /\ q \in Storage \cap Voters(Active(log[r]))
  /\ \/ Holds(log[q], log[r], trimmed[r])
     \/ Holds(archived, log[r], trimmed[r]) /\ ~Bug("IgnoreArchive")

(* The greatest of the logs promised becomes the leader's, whole, and opens with an entry of the new ballot.  A
   promise more than needed would only keep its giver from lower ballots. *)
Elect(b, Q) ==
  /\ leads[b] = <<>> /\ (b > 1 => leads[b - 1] # <<>>)
  /\ \A r \in Q : promised[r] < b /\ (r \in lost => Bug("VoteAfterAmnesia"))
  /\ \E q, r \in Q :
       /\ \A other \in Q : ~Less(log[r], log[other])
       /\ CanLead(q, r) /\ Len(log[r]) < SlotMax
       /\ Majority(Q, Active(log[r])) /\ \A other \in Q \ {q, r} : ~Majority(Q \ {other}, Active(log[r]))
       /\ leads' = [leads EXCEPT ![b] = Append(log[r], <<b, Active(log[r])>>)]
  /\ promised' = [r \in Replicas |-> IF r \in Q THEN b ELSE promised[r]]
  /\ UNCHANGED <<log, lost, commit, trimmed, archived>>

(* --- phase 2 --- *)

Acceptors(b, l, n) == {r \in Replicas : promised[r] = b /\ Holds(log[r], l, n)}

(* How much of its log l the leader of b may call decided when r accepted it up to slot m: as far as some entry of
   its own ballot, by the newest configuration in the log. *)
Decided(b, l, r, m) ==
  LET Enough(Q, c) ==
        /\ Majority(Q, c)
        /\ TwoZones(Q, c) \/ Bug("DecideInOneZone")
        /\ OnStorage(Q, c) \/ Bug("DecideOnLogReplicasOnly")
      more == {n \in (commit[b] + 1)..Len(l) :
        /\ l[n][1] = b \/ Bug("CountOldBallots")
        /\ Enough(Acceptors(b, l, n) \cup (IF n <= m THEN {r} ELSE {}), Active(l))}
  IN IF more = {} THEN commit[b] ELSE Max(more)

Extend(b, entry) ==
  LET l == Append(leads[b], entry) IN
  /\ Len(l) <= SlotMax
  /\ leads' = [leads EXCEPT ![b] = l]
  /\ commit' = [commit EXCEPT ![b] = Decided(b, l, s1, 0)]
  /\ UNCHANGED <<promised, log, lost, trimmed, archived>>

Propose(b) == Writes /\ leads[b] # <<>> /\ Extend(b, <<b, Active(leads[b])>>)

(* Voters change by way of a joint configuration, and only once the leader has decided an entry of its own ballot and
   the configuration before. *)
Change(b, c) ==
  /\ leads[b] # <<>>
  /\ LET now == Active(leads[b]) IN
       /\ c \in Follows[now] \/ (Bug("NoJoint") /\ \E j \in Follows[now] : c \in Follows[j])
       /\ ~Bug("ChangeBeforeDecision") => commit[b] > 0 /\ leads[b][commit[b]][2] = now
  /\ Extend(b, <<b, c>>)

Accept(r, b, n) ==
  /\ promised[r] <= b /\ ~(promised[r] = b /\ Holds(log[r], leads[b], n))
  /\ r \in lost => Bug("VoteAfterAmnesia")
  /\ promised' = [promised EXCEPT ![r] = b]
  /\ log' = [log EXCEPT ![r] = IF Holds(@, leads[b], n) THEN @ ELSE SubSeq(leads[b], 1, n)]
  /\ commit' = [commit EXCEPT ![b] = Decided(b, leads[b], r, n)]
  /\ UNCHANGED <<lost, leads, trimmed, archived>>

(* --- disks, the archive, and what log replicas let go --- *)

Drop(r, promise) ==
  /\ promised' = [promised EXCEPT ![r] = promise]
  /\ log' = [log EXCEPT ![r] = <<>>]
  /\ trimmed' = [trimmed EXCEPT ![r] = 0]
  /\ UNCHANGED <<leads, commit, archived>>

Lose(r) == r \notin lost /\ Cardinality(lost) < LossesMax /\ lost' = lost \cup {r} /\ Drop(r, 0)

(* The next decided entry is archived, at any time or never.  What is there is never overwritten. *)
Upload(b) ==
  /\ Archive /\ Len(archived) < IF Bug("ArchiveUndecided") THEN Len(leads[b]) ELSE commit[b]
  /\ archived' = Append(archived, leads[b][Len(archived) + 1])
  /\ UNCHANGED <<promised, log, lost, leads, commit, trimmed>>

(* The function droppable of standing_in.py, for the leader of b.  It takes any of the storage voters for well, and has
   trimmed its own log to any base: beyond the archive's end, too, as it does when the archive is away for long. *)
Droppable(b) ==
  LET voters == Storage \cap Voters(Active(leads[b]))
      Acked(q) == Max({n \in 0..Len(leads[b]) : Holds(log[q], leads[b], n)})
      OnAll(Q) == Min({Acked(q) : q \in Q})
      everybody == IF Bug("TrimWhatOthersLack") THEN commit[b] ELSE OnAll(voters)
      end == IF Bug("TrimUnarchived") THEN commit[b] ELSE Len(archived)
  IN IF ~Archive THEN {everybody}
     ELSE {Max({Min({everybody, Max({end, base})}), Min({OnAll(well), end, base})})
             : well \in SUBSET voters \ {{}}, base \in 0..commit[b]}

(* A log replica drops what its leader allows, as far as that is decided. *)
Trim(r) ==
  /\ Writes /\ promised[r] \in Ballots
  /\ LET b == promised[r] IN \E allowed \in Droppable(b) :
       LET n == Min({allowed, commit[b]}) IN
       n > trimmed[r] /\ Holds(log[r], leads[b], n) /\ trimmed' = [trimmed EXCEPT ![r] = n]
  /\ UNCHANGED <<promised, log, lost, leads, commit, archived>>

(* A log replica is removed once a configuration without it is decided; then it answers nobody. *)
Retire(r) ==
  /\ promised[r] <= BallotMax
  /\ \E b \in Ballots :
       IF Bug("RetireBeforeHeal") THEN \E V \in Configs[Active(leads[b])] : r \notin V
       ELSE \E n \in 1..commit[b] : r \in Voters(leads[b][n][2]) /\ r \notin Voters(leads[b][commit[b]][2])
  /\ lost' = lost /\ Drop(r, BallotMax + 1)

Next ==
  \/ \E b \in Ballots, Q \in SUBSET Replicas : Elect(b, Q)
  \/ \E b \in Ballots : Propose(b) \/ Upload(b) \/ \E c \in 1..Len(Configs) : Change(b, c)
  \/ \E r \in Replicas, b \in Ballots : \E n \in 1..Len(leads[b]) : Accept(r, b, n)
  \/ \E r \in Replicas : Lose(r)
  \/ \E r \in LogReplicas : Trim(r) \/ Retire(r)

Init ==
  /\ promised = [r \in Replicas |-> 0]
  /\ log = [r \in Replicas |-> <<>>]
  /\ lost = {}
  /\ leads = [b \in Ballots |-> <<>>]
  /\ commit = [b \in Ballots |-> 0]
  /\ trimmed = [r \in Replicas |-> 0]
  /\ archived = <<>>

Spec == Init /\ [][Next]_vars

(* --- what must hold --- *)

DecidedOnce ==
  \A b, d \in Ballots : \A n \in 1..commit[b] : n <= commit[d] => leads[b][n] = leads[d][n]

LeaderHasAll ==
  \A b, d \in Ballots : b < d /\ leads[d] # <<>> => Holds(leads[d], leads[b], commit[b])

(* Every decided entry is on a quorum, in two zones and on a storage replica, by the configuration at the end of what
   is decided or by one that its leader proposed since. *)
OnQuorum ==
  LET end == Max({commit[b] : b \in Ballots}) IN
  end > 0 => \E b \in Ballots :
    /\ commit[b] = end
    /\ LET Q == lost \cup {r \in Replicas : Holds(log[r], leads[b], end)} IN
       \E n \in end..Len(leads[b]) :
         LET c == leads[b][n][2] IN Majority(Q, c) /\ TwoZones(Q, c) /\ OnStorage(Q, c)

(* Whichever voters are left, if they are a quorum and one of them holds rows, one can lead with all that they know. *)
Electable ==
  \A Q \in SUBSET {r \in Replicas \ lost : promised[r] <= BallotMax} : \A r \in Q :
    (/\ \A other \in Q : ~Less(log[r], log[other])
     /\ Majority(Q, Active(log[r])) /\ Q \cap Storage \cap Voters(Active(log[r])) # {})
    => \E q \in Q : CanLead(q, r)

(* --- small groups to check it in --- *)

Three == << {{s1, s2, s3}} >>
Stay == << {} >>
Alike == Permutations({s1, s2, s3})

(* Two voters in one zone. *)
Crowded == << {{s1, s3, s4}} >>

(* s4 takes the place of s3. *)
Swap == << {{s1, s2, s3}}, {{s1, s2, s3}, {s1, s2, s4}}, {{s1, s2, s4}} >>
ByJoint == << {2}, {3}, {} >>
FirstTwoAlike == Permutations({s1, s2})

(* Zone c is dark, and log replicas stand in for s3; then it is back. *)
Dark == << {{s1, s2, s3}}, {{s1, s2, s3}, {s1, s2, l1, l2}}, {{s1, s2, l1, l2}} >>
Heal == << {{s1, s2, l1, l2}}, {{s1, s2, l1, l2}, {s1, s2, s3}}, {{s1, s2, s3}} >>
ZonesAlike == {s1 :> s1 @@ s2 :> s2 @@ l1 :> l1 @@ l2 :> l2, s1 :> s2 @@ s2 :> s1 @@ l1 :> l2 @@ l2 :> l1}

(* All of that, too much for every order of events. *)
Cycle == << {{s1, s2, s3}}, {{s1, s2, s3}, {s1, s2, l1, l2}}, {{s1, s2, l1, l2}},
            {{s1, s2, l1, l2}, {s1, s2, s3}}, {{s1, s2, s3}} >>
OneAfterAnother == << {2}, {3}, {4}, {5}, {} >>

StandIns == << {{s1, s2, l1, l2}} >>

(* The log replica had room only in the zone of s1; then s3 is back. *)
Lopsided == << {{s1, s2, l1}}, {{s1, s2, l1}, {s1, s2, s3}}, {{s1, s2, s3}} >>

(* Only one storage replica is left. *)
OneLeft == << {{s1, l1, l2}} >>
=============================================================================
