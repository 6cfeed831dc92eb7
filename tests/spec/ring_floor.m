-- One key under CASPaxos, with puts, repair, one-round strict reads, restarts, full tables and changes of its replicas.
-- docs/internals/specification.md has the bounds, and what this model leaves out.
--
-- A row is named by its timestamp, and is either a put or the result of a round. Timestamps are used in any order, so no
-- rule can rely on a clock. A node that is down takes no steps. A node that is no replica can keep a row for ever, as an
-- evicted member or a fallback node does.
type
  -- The rules. Each has the name of the bug that removes it.
  Bug: enum {
    none,
    no_promise,              -- A replica accepts no ballot below its promise or its floor.
    promise_forgotten,       -- A promise outlasts a restart.
    promise_evicted,         -- A promise that leaves its table raises a watermark.
    promise_not_passed_on,   -- A new replica inherits the highest promise of the nodes from which it streams.
    promise_skips_successor, -- A moving slot has promised only when both of its nodes have.
    repair_ignores_promise,  -- A replica rejects a round's row that repair brings below a promise.
    order_old_put_not_late,  -- A replica rejects a put of any age that repair brings below a promise.
    rejection_forgotten,     -- A restart turns the rejections into floors.
    rejection_evicted,       -- A rejection that leaves its table raises the floor.
    floor_lapses,            -- A floor never falls.
    forget_dual_write        -- A moving slot has accepted only when both of its nodes have.
  };

const
  BUG: none;
  STAMPS: 2;
  REPLICAS: 3;  -- Three or four, at the start.
  CHANGES: 1;

type
  Node: scalarset(4);
  Nodes: array [Node] of boolean;
  Row: 0..STAMPS;
  Stamp: 1..STAMPS;

var
  role: array [Node] of enum { Outside, Staying, Leaving, Evicted, Joining };
  streamed: boolean;
  inherited: Row;                 -- The highest promise of the sources.
  changes: 0..CHANGES;

  row: array [Node] of Row;
  promised: array [Node] of Row;  -- The hashed slot, which judges ballots.
  bare: array [Node] of Row;      -- The promise that judges copied rows: the key's entry, or the watermark behind it.
  rejected: array [Node] of Row;
  floor: array [Node] of Row;
  bequest: array [Node] of Row;   -- The highest promise when the change began.

  use: array [Stamp] of enum { Unused, Offered, Accepting, Over };
  votes: array [Stamp] of Nodes;
  parent: array [Stamp] of Row;
  told: Row;                      -- The latest row that a client has seen.

function higher(a: Row; b: Row): Row; begin return a > b ? a : b; end;

function is_read(n: Node): boolean; begin return role[n] = Staying | role[n] = Leaving; end;

function is_written(n: Node): boolean; begin return is_read(n) | role[n] = Joining; end;

function is_stable(): boolean; begin return forall n: Node do role[n] = Outside | role[n] = Staying end; end;

function receives(n: Node): boolean;
begin
  return role[n] = (exists m: Node do role[m] = Joining end ? Joining : Staying);
end;

-- A slot that moves counts only with both of its nodes. The slot of an evicted member does not count.
function is_majority(s: Nodes; needs_successor: boolean): boolean;
var slots, yes: 0..4;
begin
  slots := 0;
  yes := 0;
  for n: Node do
    if is_read(n) | role[n] = Evicted then slots := slots + 1; end;
    if s[n] & (role[n] = Staying |
               role[n] = Leaving & (!needs_successor | forall m: Node do role[m] = Joining -> s[m] end)) then
      yes := yes + 1;
    end;
  end;
  return 2 * yes > slots;
end;

---- The property: whatever a client sees was made from what a client saw before, or from a later put.

function follows(later: Row; earlier: Row): boolean;
var at: Row;
begin
  at := later;
  while at > earlier & use[at] != Offered do at := parent[at]; end;
  return at >= earlier;
end;

procedure tell(r: Row);
begin
  assert follows(r, told) "not linearizable";
  told := r;
end;

---- A replica

function vouches(n: Node): boolean;
begin
  return row[n] = 0 | row[n] > rejected[n] & (row[n] > floor[n] | BUG = floor_lapses);
end;

function is_vouched_for(r: Row): boolean;
var s: Nodes;
begin
  for n: Node do s[n] := row[n] = r & vouches(n); end;
  return is_majority(s, r > 0);
end;

-- A higher row is the only evidence that ends a rejection or a bare promise.
procedure store(n: Node; r: Row);
begin
  row[n] := higher(row[n], r);
  if row[n] > rejected[n] then rejected[n] := 0; end;
  if row[n] >= bare[n] then bare[n] := 0; end;
end;

procedure copy(n: Node; r: Row);
begin
  if r <= row[n] then return; end;
  if r < bare[n] & r > floor[n] & BUG != (use[r] = Offered ? order_old_put_not_late : repair_ignores_promise) then
    rejected[n] := r;
  end;
  store(n, r);
end;

procedure stream(source: Node; n: Node);
begin
  if BUG != promise_not_passed_on then inherited := higher(inherited, bequest[source]); end;
  copy(n, row[source]);
end;

procedure spill(n: Node; keeps: boolean);
begin
  if keeps then floor[n] := higher(floor[n], rejected[n]); end;
  rejected[n] := 0;
end;

-- A replica serves only its own epoch, so a new ring ends all rounds.
procedure adopt();
begin
  for b: Stamp do
    if use[b] = Accepting then use[b] := Over; end;
  end;
  clear votes;
  streamed := false;
  inherited := 0;
  for n: Node do
    if !is_written(n) then promised[n] := 0; bare[n] := 0; rejected[n] := 0; floor[n] := 0; end;
    bequest[n] := is_stable() ? 0 : higher(promised[n], floor[n]);
  end;
end;

procedure begin_change(); begin changes := changes + 1; adopt(); end;

ruleset spare: Node do
  startstate begin
    for n: Node do role[n] := REPLICAS = 4 | n != spare ? Staying : Outside; end;
    clear streamed; clear inherited; clear changes; clear row; clear promised; clear bare; clear rejected; clear floor; clear bequest;
    clear use; clear votes; clear parent; clear told;
  end;
end;

---- Requests and repair

ruleset b: Stamp; silent: Node; also_silent: Node do
  rule "prepare" use[b] = Unused ==>
  var s: Nodes;
  begin
    for n: Node do
      s[n] := is_written(n) & n != silent & n != also_silent & b > higher(promised[n], floor[n]) & (b > row[n] | !is_read(n));
    end;
    if !is_majority(s, BUG != promise_skips_successor) then return; end;
    for n: Node do
      if s[n] then promised[n] := b; bare[n] := b; end;
      if s[n] & is_read(n) then parent[b] := higher(parent[b], row[n]); end;
    end;
    use[b] := Accepting;
  end;
end;

ruleset b: Stamp; n: Node do
  rule "accept" use[b] = Accepting & is_written(n) & !votes[b][n] & (b >= promised[n] & b > floor[n] | BUG = no_promise) ==> begin
    promised[n] := higher(promised[n], b);
    store(n, b);
    votes[b][n] := true;
    if is_majority(votes[b], BUG != forget_dual_write) then
      if b > told then tell(b); else assert follows(told, b) "not linearizable"; end;
    end;
  end;

  rule "put" b > row[n] & (use[b] = Unused | use[b] = Offered) ==> begin use[b] := Offered; copy(n, b); end;
end;

ruleset r: Row do
  rule "strict read" r != told & is_vouched_for(r) ==> begin tell(r); end;
end;

ruleset source: Node; n: Node do
  rule "repair" row[source] > row[n] ==> begin copy(n, row[source]); end;
end;

---- Forgetting

ruleset n: Node do
  rule "restart" promised[n] > 0 ==> begin
    spill(n, BUG != rejection_forgotten);
    if BUG = promise_forgotten then promised[n] := row[n]; bare[n] := 0; end;
  end;

  rule "the tables overflow" bare[n] > 0 ==> begin
    spill(n, BUG != rejection_evicted);
    if BUG = promise_evicted then bare[n] := 0; end;
  end;
end;

---- Ring changes

ruleset old: Node; n: Node do
  alias may_begin: changes < CHANGES & is_stable() & role[old] = Staying do
    rule "move" may_begin & role[n] = Outside ==> begin role[old] := Leaving; role[n] := Joining; begin_change(); end;
    rule "evict" may_begin & role[n] = Outside ==> begin role[old] := Evicted; role[n] := Joining; begin_change(); end;
    rule "raise the factor" may_begin & role[n] = Outside ==> begin role[n] := Joining; begin_change(); end;
    rule "lower the factor" may_begin & role[n] = Staying & n != old ==> begin role[old] := Leaving; begin_change(); end;
  end;
end;

ruleset old: Node do
  rule "stream from the replica that leaves" !streamed & role[old] = Leaving ==> begin
    for n: Node do
      if receives(n) then stream(old, n); end;
    end;
    streamed := true;
    clear bequest;
  end;
end;

ruleset n: Node; silent: Node do
  rule "stream from a majority" !streamed & role[n] = Joining & forall m: Node do role[m] != Leaving end ==>
  var s: Nodes;
  begin
    for m: Node do s[m] := role[m] = Staying & m != silent; end;
    if !is_majority(s, false) then return; end;
    for m: Node do
      if s[m] then stream(m, n); end;
    end;
    streamed := true;
    clear bequest;
  end;
end;

-- The replicas that stay keep their floors when a slot moves. The code raises more floors than this, and also to its clock.
rule "switch" streamed ==> begin
  for n: Node do
    if receives(n) then floor[n] := higher(floor[n], higher(promised[n], inherited)); end;
  end;
  for n: Node do role[n] := role[n] = Staying | role[n] = Joining ? Staying : Outside; end;
  adopt();
end;

invariant "only a row below a promise is rejected" BUG != none | forall n: Node do rejected[n] = 0 | rejected[n] < promised[n] end;
