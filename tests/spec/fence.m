-- The collector of a paged collection and its fence (docs/internals/collections.md#the-fence).
--
-- The key is a register, as in commit.m. It begins with a root that has a TTL and one page, or without a row. A writer stores a
-- page under the version that a plain read has shown, and may write its root at any later time. One unordered put has any
-- timestamp, and reaches the majority at any time. Any round may stay undecided, and each reader judges the expiry for itself.
type
  -- The rules. Each has the name of the bug that removes it.
  Bug: enum {
    none,
    page_guard,               -- The collector spares a page until the key's version exceeds the page's guard.
    page_bury,                -- Only a tombstone proves that a root is gone.
    page_fence_buries_now,    -- The tombstone of an expired or absent root gets the least possible version.
    page_fence_rewrites_now,  -- The rewrite of a live root gets the least possible version.
    page_fence_keeps_version, -- The fence's version exceeds the stored version.
    page_fence_ignores_guard, -- The fence's version exceeds every abandoned guard.
    page_fence_passes_ballot, -- The fence's version never exceeds the ballot of its round.
    page_fence_shares_version -- Two rewrites never get the same version.
  };

const
  BUG: none;
  ROUNDS: 3;
  STAMPS: 7;  -- The put has a timestamp from 2 up to this tick.

  PAUSE: 4;   -- A ballot follows the previous one after one tick, or after this many.

type
  Tick: 0..STAMPS + (ROUNDS + 1) * PAUSE;
  Content: enum { NoRow, Tombstone, OldRoot, NewRoot, Plain, PutValue };
  Row: record tick: Tick; origin: 0..ROUNDS; content: Content; end;  -- The version is the tick and the origin.
  Page: enum { Unwritten, Stored, Deleted };

var
  decided, undecided: Row;  -- The results of rounds.
  ballot: Tick;
  rounds, fences: 0..ROUNDS;
  unordered: Row;
  has_arrived: boolean;
  is_rejected: boolean;     -- The put has arrived below the latest promise, so a strict read of the put needs a round.
  visible: Row;             -- What a strict read returns.
  old_page, new_page: Page;
  guard: Row;               -- What the writer has read.
  has_written: boolean;
  latest_write: Tick;       -- The highest guard, or version of a client's round that was accepted anywhere.
  collector: record
    phase: enum { Idle, Listed, Fencing, Fenced };
    lists_new_page, is_abandoned, buries: boolean;
    must_end_guard: boolean;
    seen: Row;
  end;

function higher(a: Tick; b: Tick): Tick; begin return a > b ? a : b; end;

function is_below(a: Row; b: Row): boolean; begin return a.tick < b.tick | a.tick = b.tick & a.origin < b.origin; end;

function has_version(a: Row; b: Row): boolean; begin return a.tick = b.tick & a.origin = b.origin; end;

---- The register (model/guarded.c)

-- A put is compared with the version of the round's value, and not with the round's ballot.
procedure merge();
begin
  if has_arrived & is_below(decided, unordered) then visible := unordered; else visible := decided; end;
end;

function is_live(r: Row; sees_expiry: boolean): boolean;
begin
  return r.content != NoRow & r.content != Tombstone & !(r.content = OldRoot & sees_expiry);
end;

-- The new ballot rules out the undecided row, unless that row was decided before.
procedure prepare(is_late: boolean);
begin
  ballot := higher(ballot, has_arrived ? unordered.tick : 0) + (is_late ? PAUSE : 1);
  rounds := rounds + 1;
  clear undecided; clear is_rejected;
end;

procedure decide(r: Row);
begin
  assert is_below(decided, r) "violation: a write has not raised the version";
  decided := r;
  merge();
  clear undecided;
end;

procedure accept(tick: Tick; origin: 0..ROUNDS; content: Content; by_majority: boolean);
begin
  undecided.tick := tick;
  undecided.origin := origin;
  undecided.content := content;
  if by_majority then decide(undecided); end;
end;

ruleset has_root: boolean; stamp: 2..STAMPS do
  startstate begin
    clear decided; clear undecided; clear rounds; clear fences; clear unordered; clear has_arrived; clear is_rejected;
    clear new_page; clear guard; clear has_written; clear collector;
    if has_root then decided.tick := 1; decided.content := OldRoot; end;
    old_page := Stored;
    ballot := 1;
    latest_write := decided.tick;
    unordered.tick := stamp;
    unordered.content := PutValue;
    merge();
  end;
end;

rule "a later round finds the undecided row" undecided.content != NoRow ==> begin decide(undecided); end;

rule "the put reaches the majority" !has_arrived ==> begin
  has_arrived := true;
  is_rejected := unordered.tick <= ballot & is_below(decided, unordered);
  merge();
end;

---- Clients (collection/pager/commit.c)

ruleset is_late: boolean; by_majority: boolean do
  rule "another client writes" rounds < ROUNDS & decided.content != Plain ==> begin
    prepare(is_late);
    latest_write := higher(latest_write, ballot);
    accept(ballot, rounds, Plain, by_majority);
  end;

  rule "the writer writes its root" rounds < ROUNDS & new_page != Unwritten & !has_written &
      is_live(visible, false) & has_version(visible, guard) ==> begin
    assert visible.content = guard.content "violation: one version has two values";
    prepare(is_late);
    has_written := true;
    latest_write := higher(latest_write, ballot);
    accept(ballot, rounds, NewRoot, by_majority);
  end;
end;

procedure store_page(read: Row);
begin
  guard := read;
  new_page := Stored;
  latest_write := higher(latest_write, read.tick);
end;

rule "the writer reads the value" new_page = Unwritten & is_live(visible, false) ==> begin store_page(visible); end;

rule "the writer reads the undecided row" new_page = Unwritten & is_live(undecided, false) ==> begin store_page(undecided); end;

rule "the writer reads the put early" new_page = Unwritten ==> begin store_page(unordered); end;

---- The collector (collection/pager/collector.c)

-- The writer's root keeps the page of the root that it has read.
function reaches_old_page(r: Row): boolean;
begin
  return r.content = OldRoot | r.content = NewRoot & guard.content = OldRoot;
end;

ruleset is_abandoned: boolean do
  rule "the collector lists the pages" collector.phase = Idle & (new_page = Stored | !is_abandoned) ==> begin
    collector.phase := Listed;
    collector.lists_new_page := new_page = Stored;
    collector.is_abandoned := is_abandoned;
  end;
end;

ruleset sees_expiry: boolean do
  rule "the collector reads the root" collector.phase = Listed | collector.phase = Fenced ==>
  var root: Row; is_proven, has_ended: boolean;
  begin
    if is_rejected then clear undecided; clear is_rejected; end;
    root := visible;
    is_proven := is_live(root, sees_expiry) | root.content = Tombstone | BUG = page_bury;
    has_ended := is_below(guard, root) | BUG = page_guard & collector.is_abandoned;
    assert has_ended | !collector.must_end_guard "violation: an abandoned guard outlasts its fence";
    if collector.phase = Listed & (!is_proven | collector.is_abandoned & !has_ended) then
      collector.phase := Fencing;
      collector.buries := !is_live(root, sees_expiry);
      collector.seen := root;
      return;
    end;
    if is_proven then
      if !is_live(root, sees_expiry) | !reaches_old_page(root) then old_page := Deleted; end;
      if collector.lists_new_page & has_ended & root.content != NewRoot then new_page := Deleted; end;
    end;
    clear collector;
  end;
end;

---- The fence at the proposer (server/coord/conditional/modify.c)

function fence_tick(base: Row): Tick;
var least: Tick;
begin
  if BUG = (collector.buries ? page_fence_buries_now : page_fence_rewrites_now) then return ballot; end;
  least := BUG = page_fence_keeps_version ? base.tick : base.tick + 1;
  if collector.is_abandoned & BUG != page_fence_ignores_guard then least := higher(least, guard.tick + 1); end;
  return least < ballot | BUG = page_fence_passes_ballot ? least : ballot;
end;

ruleset is_late: boolean; by_majority: boolean; sees_expiry: boolean do
  rule "the fence" collector.phase = Fencing & rounds < ROUNDS ==>
  var base: Row;
  begin
    base := visible;
    collector.phase := Fenced;
    if collector.buries ? is_live(base, sees_expiry) : !is_live(base, sees_expiry) | !has_version(base, collector.seen) then
      return;
    end;
    prepare(is_late);
    fences := fences + 1;
    -- A tombstone's origin follows from the version before it. A guard from the future waits for a later fence.
    accept(fence_tick(base), collector.buries ? base.origin : (BUG = page_fence_shares_version ? 0 : rounds),
           collector.buries ? Tombstone : base.content, by_majority);
    collector.must_end_guard := by_majority & collector.is_abandoned & guard.tick < ballot;
  end;
end;

rule "the collector gives up" collector.phase != Idle ==> begin clear collector; end;

---- The properties

invariant "violation: a root reaches a deleted page"
  (reaches_old_page(visible) -> old_page = Stored) & (visible.content = NewRoot -> new_page = Stored);

-- Each fence takes one tick, so a put that follows a write as closely as that counts as concurrent with the write.
invariant "violation: the collector has erased a put"
  is_below(decided, unordered) | decided.content = PutValue | unordered.tick <= latest_write + fences;
