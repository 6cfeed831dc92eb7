-- One key on three replicas: offers, verdicts, withdrawals, reservations, deduplication, restarts and full tables.
-- docs/internals/specification.md has the bounds, and what this model leaves out.
--
-- Clients make PUTS puts, ADDS additions and any number of strict reads. A write that times out simply never returns.
-- Timestamps are used in any order, so no rule can rely on a wall clock.
type
  -- The rules. Each has the name of the bug that removes it.
  Bug: enum {
    none,
    order_ignores_newer,        -- A replica rejects a put below a stored version or ballot.
    order_ignores_promise,      -- A replica rejects a put below a promise.
    order_unreserved,           -- A replica rejects every put while a round has reserved the key.
    sleep_unnoticed,            -- A proposer whose machine has slept prepares again.
    restart_unreserved,         -- A replica reserves all keys when it restarts.
    order_read_ignores_verdict, -- A strict read counts only the replicas that vouch for the put.
    order_read_ignores_move,    -- The floor of a new replica covers the puts that the old replica may have rejected.
    order_read_put_withdrawn,   -- A replica does not withdraw a put that it has shown to a strict read.
    order_unknown_applied,      -- A confirmation applies a put again only if half of the replicas have rejected or withdrawn it.
    order_plain_put_superseded, -- Only a strict put may take its place just before a newer put.
    version_lost_to_newer_put,  -- A strict put takes its place before a newer put only if no round can have applied it.
    order_put_applied_twice,    -- A round records the put that it absorbs.
    order_put_replaces_lock,    -- A put never replaces a ballot or a lock.
    update_unrecalled,          -- A proposer does not apply a request that the newest row already contains.
    accept_without_deeds,       -- An accept always lists its requests. A proposer without memory for the list pauses.
    rejection_forgotten,        -- A restart turns the rejections into floors.
    verdict_evicted,            -- A replica that may have forgotten its verdict answers unknown, and withdraws nothing.
    deed_evicted                -- A request that may have left the deduplication table ends as `timeout`.
  };

const
  BUG: none;
  PUTS: 1;        -- One or two.
  ADDS: 1;
  ROUNDS: 1;
  FAULTS: 0;      -- Restarts, overflows and moves.
  BELOW: 0;       -- The number of ballots below the first put.
  BETWEEN: 0;     -- The number of ballots between the two puts.
  CONFIRMED: 1;   -- The put that may be confirmed. The other put is chosen or times out.
  STRICT: false;  -- Whether the first put is strict.

  WRITES: PUTS + ADDS;  -- Two or three.
  BASE: WRITES + 1;
  LISTS: BASE * BASE * (WRITES = 3 ? BASE : 1);

type
  Node: scalarset(3);
  Nodes: array [Node] of boolean;
  Time: 0..PUTS + ROUNDS;
  Stamp: 1..PUTS + ROUNDS;
  Write: 1..WRITES;
  PutId: 1..PUTS;
  Request: 0..WRITES;      -- 0 is a strict read or a background rewrite.
  List: 0..LISTS - 1;      -- A list of writes, as the digits of a number.
  Value: 0..LISTS * BASE;  -- The list of the last put and the additions since then.

  -- The two parts of a guarded row: the highest ballot, and the timestamp of the highest put.
  Row: record ballot, stamp: Time; end;

  Round: record
    phase: enum { Unused, Prepared, Accepting };
    base: Row;
    reserved, votes: Nodes;
    recalled: array [Write] of enum { Unknown, Unapplied, Superseded, Applied };
    request: Request;
    value, answer: Value;
    version: Time;
    deeds: array [Write] of boolean;
  end;

  Replica: record
    row: Row;
    promised, rejected, floor: Time;
    verdict: array [PutId] of enum { Unjudged, InOrder, Read, Forgotten };
    noted: array [Stamp] of boolean;  -- The deduplication tables have this accept.
  end;

  Client: record
    stage: enum { Idle, Offering, MayBeChosen, Proposing, Chosen };
    stamp: Time;
    in_order, rejecting: Nodes;
  end;

var
  replica: array [Node] of Replica;
  round: array [Stamp] of Round;
  client: array [Write] of Client;
  faults: 0..FAULTS;
  possible: array [List] of boolean;  -- The orders of writes that explain all answers so far.

function higher(a: Time; b: Time): Time; begin return a > b ? a : b; end;

function is_majority(s: Nodes): boolean;
begin
  return exists a: Node do s[a] & exists b: Node do s[b] & a != b end end;
end;

---- The property: some order of the writes respects real time, and explains every answer.

-- The beginning of the list, up to and including the write. It is 0 if the list lacks the write.
function up_to(list: List; w: Write): List;
var rest: List;
begin
  rest := list;
  while rest > 0 & rest % BASE != w do rest := rest / BASE; end;
  return rest;
end;

function value_after(list: List): Value;
begin
  return list % BASE <= PUTS ? list % BASE : value_after(list / BASE) * BASE + list % BASE;
end;

procedure let_open_writes_act();
begin
  assert exists list: List do possible[list] end "not linearizable";
  for list: 0..LISTS / BASE - 1 do
    for w: Write do
      if possible[list] & client[w].stage != Idle & up_to(list, w) = 0 then possible[list * BASE + w] := true; end;
    end;
  end;
end;

procedure answer_read(v: Value);
begin
  for list: List do possible[list] := possible[list] & value_after(list) = v; end;
  let_open_writes_act();
end;

procedure answer_write(w: Write; v: Value);
begin
  for list: List do possible[list] := possible[list] & value_after(up_to(list, w)) = v; end;
  if client[w].stage = Offering then client[w].stage := Chosen; end;  -- A copy of any other request may still arrive.
  clear client[w].in_order; clear client[w].rejecting;
  let_open_writes_act();
end;

---- Rows (model/guarded.c)

function put_at(t: Time): Request;
begin
  for p: PutId do
    if client[p].stamp = t then return p; end;
  end;
  return 0;
end;

function round_version(r: Row): Time; begin return r.ballot = 0 ? 0 : round[r.ballot].version; end;

function unabsorbed(r: Row): Request; begin return r.stamp > round_version(r) ? put_at(r.stamp) : 0; end;

function position(r: Row): Time; begin return higher(r.ballot, r.stamp); end;

function value_of(r: Row): Value;
begin
  return unabsorbed(r) != 0 | r.ballot = 0 ? unabsorbed(r) : round[r.ballot].value;
end;

procedure merge(var r: Row; ballot: Time; stamp: Time);
begin
  r.ballot := higher(r.ballot, ballot);
  r.stamp := higher(r.stamp, stamp);
  if r.stamp <= round_version(r) then r.stamp := put_at(round_version(r)) = 0 ? 0 : round_version(r); end;
  if BUG = order_put_replaces_lock & r.stamp > r.ballot then r.ballot := 0; end;
end;

---- A replica (server/acceptor/)

function is_reserved(n: Node): boolean;
begin
  return BUG != order_unreserved & exists b: Stamp do round[b].reserved[n] end;
end;

function was_in_order(n: Node; p: Request): boolean;
begin
  return p != 0 & (replica[n].verdict[p] = InOrder | replica[n].verdict[p] = Read);
end;

function vouches(n: Node): boolean;
begin
  alias r: replica[n] do
    if position(r.row) = 0 | BUG = order_read_ignores_verdict then return true; end;
    return position(r.row) > higher(r.rejected, r.floor) & (unabsorbed(r.row) = 0 | r.row.stamp > r.row.ballot);
  end;
end;

procedure reject(n: Node; t: Time);
begin
  alias r: replica[n] do
    if t > r.floor & t >= position(r.row) then r.rejected := higher(r.rejected, t); end;
  end;
end;

procedure store(n: Node; ballot: Time; stamp: Time);
begin
  alias r: replica[n] do
    merge(r.row, ballot, stamp);
    if position(r.row) > r.rejected then r.rejected := 0; end;
  end;
end;

-- A row arrives in any other way than by an accept.
procedure arrive(n: Node; r: Row; reserved: boolean);
begin
  if unabsorbed(r) = 0 then
    if r.ballot < replica[n].promised then reject(n, r.ballot); end;
  elsif (reserved | r.stamp < replica[n].promised) & !was_in_order(n, unabsorbed(r)) & BUG != order_ignores_promise then
    reject(n, r.stamp);
  end;
  store(n, r.ballot, r.stamp);
end;

procedure note_read(n: Node);
begin
  alias p: unabsorbed(replica[n].row) do
    if p = CONFIRMED & replica[n].verdict[p] != Forgotten then replica[n].verdict[p] := Read; end;
  end;
end;

function may_withdraw(n: Node; p: PutId): boolean;
begin
  return replica[n].verdict[p] != Forgotten & (replica[n].verdict[p] != Read | BUG = order_read_put_withdrawn);
end;

-- The replica follows the ancestors of its row for as long as it has noted their accepts.
procedure recall(n: Node; w: Write; var into: Round);
var at: Time; newer: boolean;
begin
  at := replica[n].row.ballot;
  newer := false;
  while at > client[w].stamp & replica[n].noted[at] do
    if round[at].deeds[w] & BUG != update_unrecalled then into.recalled[w] := Applied; return; end;
    newer := newer | w <= PUTS & unabsorbed(round[at].base) > w;
    at := round[at].base.ballot;
  end;
  if BUG = deed_evicted | forall b: Stamp do b <= at -> (w <= PUTS ? b <= client[w].stamp : round[b].request != w) end then
    into.recalled[w] := newer ? Superseded : Unapplied;
  end;
end;

procedure forget(n: Node; keeps_watermark: boolean; floor: Time);
begin
  alias r: replica[n] do
    for p: PutId do r.verdict[p] := keeps_watermark & p = CONFIRMED & client[p].stage != Idle ? Forgotten : Unjudged; end;
    r.floor := higher(r.floor, floor);
    r.rejected := 0;
    clear r.noted;
  end;
  faults := faults + 1;
end;

startstate begin
  clear replica; clear round; clear client; clear faults; clear possible;
  for p: PutId do client[p].stamp := BELOW + p + (p - 1) * BETWEEN; end;
  possible[0] := true;
end;

---- Clients (client/kinds/put.c)

-- Most writes begin with their first effect, because an earlier beginning could only allow more orders.
procedure invoke(w: Write);
begin
  if client[w].stage != Idle then return; end;
  client[w].stage := w <= PUTS ? Offering : Proposing;
  let_open_writes_act();
end;

procedure confirm(p: PutId; is_vetoed: boolean);
begin
  client[p].stage := is_vetoed | BUG = order_unknown_applied ? Proposing : MayBeChosen;
  clear client[p].in_order; clear client[p].rejecting;
end;

-- Strictness matters only beside a newer put.
ruleset silent: Node do
  rule "a strict put reads the version" STRICT & client[1].stage = Idle &
      forall n: Node do n = silent | position(replica[n].row) < client[1].stamp end ==> begin invoke(1); end;
end;

-- A lock, or a reservation that outlasts its round, can make a replica reject any put.
ruleset p: PutId; n: Node; obstructed: boolean do
  rule "offer" (p = CONFIRMED | !obstructed) & !(STRICT & p = 1 & client[p].stage = Idle) ==>
  var offered: Row; in_order: boolean;
  begin
    alias c: client[p]; r: replica[n] do
      invoke(p);
      offered.ballot := 0;
      offered.stamp := c.stamp;
      arrive(n, offered, obstructed | is_reserved(n));
      in_order := c.stamp > higher(r.rejected, r.floor) & (c.stamp = position(r.row) | BUG = order_ignores_newer);
      if in_order & p = CONFIRMED & r.verdict[p] = Unjudged then r.verdict[p] := InOrder; end;
      if c.stage != Offering | c.stamp <= r.floor then return; end;
      if in_order | was_in_order(n, p) then
        c.in_order[n] := true;
        if is_majority(c.in_order) then answer_write(p, p); end;
      elsif p = CONFIRMED & r.verdict[p] != Forgotten then
        c.rejecting[n] := true;
        if is_majority(c.rejecting) then confirm(p, true); end;
      end;
    end;
  end;
end;

rule "the remaining verdicts are lost" client[CONFIRMED].stage = Offering ==> begin confirm(CONFIRMED, false); end;

ruleset a: Node; b: Node do
  rule "strict read" a != b & replica[a].row.ballot = replica[b].row.ballot & replica[a].row.stamp = replica[b].row.stamp &
      vouches(a) & vouches(b) ==> begin
    note_read(a);
    note_read(b);
    answer_read(value_of(replica[a].row));
  end;

  rule "repair" replica[a].row.ballot > replica[b].row.ballot ==> begin arrive(b, replica[a].row, is_reserved(b)); end;
end;

---- Proposers (server/coord/conditional/)

ruleset b: Stamp; silent: Node do
  rule "prepare" round[b].phase = Unused & put_at(b) = 0 & forall n: Node do
      n = silent | b > higher(higher(replica[n].promised, replica[n].floor), position(replica[n].row)) end ==> begin
    for p: PutId do
      if client[p].stage = MayBeChosen & client[p].stamp < b then
        for n: Node do
          if n != silent & may_withdraw(n, p) then reject(n, client[p].stamp); end;
        end;
        if forall n: Node do n = silent | may_withdraw(n, p) end then client[p].stage := Proposing; end;
      end;
    end;
    for n: Node do
      if n != silent then
        replica[n].promised := b;
        round[b].reserved[n] := true;
        merge(round[b].base, replica[n].row.ballot, replica[n].row.stamp);
      end;
    end;
    for n: Node do
      for w: Write do
        if n != silent & replica[n].row.ballot = round[b].base.ballot then recall(n, w, round[b]); end;
      end;
    end;
    round[b].phase := Prepared;
  end;
end;

function first_answer(w: Write; from: Stamp): Value;
begin
  return round[from].request = w ? round[from].answer : first_answer(w, round[from].base.ballot);
end;

-- Whether the round or one of its ancestors has applied the put under a new version.
function has_renewed(from: Time; w: Request): boolean;
begin
  return from != 0 & ((round[from].request = w & round[from].version = from) | has_renewed(round[from].base.ballot, w));
end;

-- The request may have begun after the prepare, as on the one-round path. The reservation ends here at the earliest.
ruleset b: Stamp; w: Request do
  rule "propose" round[b].phase = Prepared & (w = 0 | w > PUTS |
      client[w].stamp < b & (client[w].stage = MayBeChosen | client[w].stage = Proposing)) ==>
  var applies: boolean;
  begin
    alias r: round[b] do
      applies := w != 0 & r.recalled[w] != Applied & put_at(r.base.stamp) != w &
                 !((STRICT | BUG = order_plain_put_superseded) & w <= PUTS & (put_at(r.base.stamp) > w | r.recalled[w] = Superseded));
      if applies & (r.recalled[w] = Unknown | client[w].stage = MayBeChosen) then return; end;
      if w != 0 & !applies & r.recalled[w] != Applied then  -- The answer has the version of the offer.
        if r.recalled[w] = Unknown & put_at(r.base.stamp) != w & BUG != version_lost_to_newer_put then return; end;
        assert !has_renewed(r.base.ballot, w) "not linearizable: one write has two versions";
      end;
      r.version := applies ? b : higher(r.base.stamp, round_version(r.base));
      r.value := !applies ? value_of(r.base) : (w <= PUTS ? w : value_of(r.base) * BASE + w);
      r.answer := w <= PUTS ? w : (applies ? r.value : first_answer(w, r.base.ballot));
      r.request := w;
      if w != 0 then invoke(w); r.deeds[w] := true; end;
      if unabsorbed(r.base) != 0 & BUG != order_put_applied_twice then r.deeds[unabsorbed(r.base)] := true; end;
      if BUG = accept_without_deeds then clear r.deeds; end;
      clear r.reserved; clear r.recalled;
      r.phase := Accepting;
    end;
  end;
end;

ruleset b: Stamp; n: Node do
  rule "accept" round[b].phase = Accepting & !round[b].votes[n] ==> begin
    replica[n].noted[b] := exists later: Stamp do later > b & put_at(later) = 0 end;  -- Only a later round can ask.
    if b < higher(replica[n].promised, replica[n].row.ballot) | b <= replica[n].floor then return; end;
    replica[n].promised := b;
    store(n, b, 0);
    round[b].votes[n] := round[b].request != 0;
    if is_majority(round[b].votes) then answer_write(round[b].request, round[b].answer); end;
  end;
end;

-- A proposer that notices its sleep drops the round, which equals a proposal that is lost.
ruleset b: Stamp do
  rule "the proposer sleeps" BUG = sleep_unnoticed ==> begin clear round[b].reserved; end;
end;

---- Forgetting

ruleset n: Node do
  rule "restart" faults < FAULTS ==> begin
    forget(n, true, BUG = rejection_forgotten ? 0 : replica[n].rejected);
    for b: Stamp do
      if BUG = restart_unreserved then round[b].reserved[n] := false; end;
    end;
  end;

  rule "the tables overflow" faults < FAULTS ==> begin forget(n, BUG != verdict_evicted, replica[n].rejected); end;

  -- The successor has the row and the promise (ring_floor.m). Its clock has passed the puts that have begun.
  rule "the slot moves" faults < FAULTS ==>
  var now: Time;
  begin
    now := replica[n].promised;
    for p: PutId do
      if client[p].stage != Idle & BUG != order_read_ignores_move then now := higher(now, client[p].stamp); end;
    end;
    forget(n, true, now);
  end;
end;

invariant "a replica never both rejects a put and finds it in order"
  BUG != none | forall p: PutId do forall n: Node do !(client[p].in_order[n] & client[p].rejecting[n]) end end;
