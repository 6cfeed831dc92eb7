-- One key on three replicas: compare-and-set, refusals, batches, the one-round path, and the versions in the answers.
-- docs/internals/specification.md has the bounds, and what this model leaves out.
--
-- Clients make two requests and any number of strict reads. A request that times out simply never returns. The deduplication
-- tables travel with the rows and forget nothing, because ordered_writes.m covers their losses.
type
  -- The rules. Each has the name of the bug that removes it.
  Bug: enum {
    none,
    update_answers_undecided,  -- A round that writes nothing skips its accept only if a majority holds the newest row.
    update_answers_latecomer,  -- A round without an accept answers only the requests that arrived before its prepare.
    update_refusal_unrecorded, -- The refusal of a repeated request is recorded like a write.
    streak_answers_alone,      -- On the one-round path, a batch that writes nothing still asks the replicas.
    streak_leaves_gap,         -- An accept promises only the very next ballot.
    version_shared_in_batch,   -- Two writes in one batch report different versions.
    version_lost_in_rewrite,   -- A round that changes nothing keeps the version.
    version_lost_in_retry,     -- A proposer that finds its own accept keeps that version.
    version_lost_in_recall     -- The deduplication tables record the version of each answer.
  };

const
  BUG: none;
  FIRST: 3;  -- The kinds of the two requests: 0 reads, 1 writes, 2 writes if the key exists, and 3 is a compare-and-set.
  SECOND: 3;
  ROUNDS: 2;

type
  Node: scalarset(3);
  Ballot: 1..ROUNDS;
  Time: 0..ROUNDS;
  Request: 1..2;
  Value: 0..2;             -- The request that has written it. At first the key is absent, with the version 0.
  Version: 0..2 * ROUNDS;  -- Twice the ballot, or one less for a value that its own batch replaces.
  Order: 0..8;             -- A list of requests, as the digits of a number in base 3.
  Copy: enum { Missing, Original, Repetition };

  State: record value: Value; version: Version; end;  -- An answer is the state after its request.

  Round: record
    phase: enum { Unused, Prepared, Accepting, Done };
    base: Time;
    agreed: boolean;                    -- The whole majority of the prepare holds the base.
    early: array [Request] of boolean;  -- The request had arrived when the prepare was sent.
    result: State;
    batch: array [Request] of Copy;
    recorded: array [Request] of boolean;
    answer: array [Request] of State;
    voter: array [Node] of boolean;
  end;

  Client: record
    stage: enum { Idle, Waiting, Answered };
    expects: State;
    proposed: boolean;  -- The original has been in a batch.
    repeated: boolean;  -- The client or a proposer has given up on the original, which may still arrive.
  end;

var
  promised, accepted: array [Node] of Time;
  round: array [Time] of Round;
  client: array [Request] of Client;
  possible: array [Order] of boolean;  -- The orders of the requests that explain all answers so far.
  returned: array [Request] of Version;  -- The version that the answers have given to each value.
  refused: array [Request] of boolean;

function kind(w: Request): 0..3; begin return w = 1 ? FIRST : SECOND; end;

function succeeds(w: Request; v: Value; matches: boolean): boolean;
begin
  return kind(w) = 1 | (kind(w) = 2 & v != 0) | (kind(w) = 3 & matches);
end;

---- The properties. A compare-and-set is specified by values, so it must not fail without a rival.

function value_after(order: Order): Value;
var v: Value;
begin
  if order % 3 = 0 then return 0; end;
  v := value_after(order / 3);
  return succeeds(order % 3, v, v = client[order % 3].expects.value) ? order % 3 : v;
end;

procedure let_open_requests_act();
begin
  assert exists order: Order do possible[order] end "not linearizable: no order explains the answers";
  for order: 0..2 do
    for w: Request do
      if possible[order] & client[w].stage = Waiting & order != w then possible[order * 3 + w] := true; end;
    end;
  end;
end;

procedure observe(s: State);
begin
  if s.value = 0 then return; end;
  assert !refused[s.value] "not linearizable: a refused write has an effect";
  assert returned[3 - s.value] != s.version "not linearizable: one version names two values";
  assert returned[s.value] = 0 | returned[s.value] = s.version "not linearizable: one write has two versions";
  returned[s.value] := s.version;
end;

procedure answer_request(w: Request; s: State);
begin
  observe(s);
  refused[w] := s.value != w;
  for order: Order do
    possible[order] := possible[order] & (order % 3 = w | order / 3 = w) & value_after(order % 3 = w ? order : w) = s.value;
  end;
  client[w].stage := Answered;
  let_open_requests_act();
end;

startstate begin
  clear promised; clear accepted; clear round; clear client; clear possible; clear returned; clear refused;
  possible[0] := true;
end;

---- Clients

ruleset w: Request do
  ruleset v: Value do
    rule "begin" client[w].stage = Idle & (v = 0 | (kind(w) = 3 & returned[v] != 0)) ==> begin
      client[w].stage := Waiting;
      client[w].expects.value := v;
      client[w].expects.version := v = 0 ? 0 : returned[v];
      let_open_requests_act();
    end;
  end;
end;

ruleset a: Node; b: Node do
  rule "strict read" a != b & accepted[a] = accepted[b] ==> begin
    observe(round[accepted[a]].result);
    for order: Order do possible[order] := possible[order] & value_after(order) = round[accepted[a]].result.value; end;
    let_open_requests_act();
  end;
end;

---- Proposers (server/coord/conditional/)

procedure finish(b: Ballot);
begin
  alias r: round[b] do
    for w: Request do
      if client[w].stage = Waiting & r.batch[w] = (client[w].repeated ? Repetition : Original) then
        answer_request(w, r.answer[w]);
      end;
    end;
    clear r.voter; clear r.batch;
    r.phase := Done;
  end;
end;

ruleset b: Ballot; silent: Node do
  rule "prepare" round[b].phase = Unused & forall n: Node do n = silent | b > promised[n] end ==> begin
    alias r: round[b] do
      for n: Node do
        if n != silent then promised[n] := b; end;
        if n != silent & accepted[n] > r.base then r.base := accepted[n]; end;
      end;
      r.agreed := BUG = update_answers_undecided | forall n: Node do n = silent | accepted[n] = r.base end;
      for w: Request do r.early[w] := r.agreed & (client[w].stage != Idle | BUG = update_answers_latecomer); end;
      r.phase := Prepared;
    end;
  end;
end;

-- No rival has a ballot between the two, so the answers to the last round serve as promises. They show nothing about the present.
ruleset last: Ballot; b: Ballot do
  rule "take the one-round path" round[last].phase = Done & round[b].phase = Unused &
      (b = last + 1 | (b > last & BUG = streak_leaves_gap)) ==> begin
    round[b].base := last;
    round[b].agreed := BUG = streak_answers_alone;
    for w: Request do round[b].early[w] := BUG = streak_answers_alone; end;
    round[b].phase := Prepared;
  end;
end;

function may_arrive(w: Request; copy: Copy): boolean;
begin
  return copy = Missing | ((client[w].stage = Waiting | client[w].repeated) & (copy = Repetition | !client[w].proposed));
end;

-- Adds a request to the batch, and notes whether the batch needs an accept.
procedure apply(b: Ballot; w: Request; copy: Copy; var writes: boolean);
begin
  if copy = Missing then return; end;
  alias r: round[b] do
    r.batch[w] := copy;
    if copy = Original then client[w].proposed := true; else client[w].repeated := true; end;
    writes := writes | !r.early[w];
    if r.recorded[w] then
      if BUG = version_lost_in_recall & r.answer[w].value != r.result.value then r.answer[w].version := r.result.version - 1; end;
      return;
    end;
    if succeeds(w, r.result.value, r.result.version = client[w].expects.version) then
      if r.result.version = 2 * b & BUG != version_shared_in_batch then r.answer[3 - w].version := 2 * b - 1; end;
      r.result.value := w;
      r.result.version := 2 * b;
    end;
    r.answer[w] := r.result;
    r.recorded[w] := r.result.value = w | (copy = Repetition & BUG != update_refusal_unrecorded);
    writes := writes | r.recorded[w];
  end;
end;

-- An empty batch is the rewrite that a strict read needs if its replicas differ.
ruleset b: Ballot; w: Request; head: Copy; tail: Copy do
  rule "propose" round[b].phase = Prepared & may_arrive(w, head) & may_arrive(3 - w, tail) & (head != Missing | tail = Missing) ==>
  var writes: boolean;
  begin
    alias r: round[b]; base: round[round[b].base] do
      r.result := base.result; r.recorded := base.recorded; r.answer := base.answer;
      writes := !r.agreed;
      if writes & head = Missing & BUG = version_lost_in_rewrite then r.result.version := 2 * b; end;
      apply(b, w, head, writes);
      apply(b, 3 - w, tail, writes);
      clear r.agreed; clear r.early;
      r.phase := Accepting;
      if !writes then finish(b); end;
    end;
  end;
end;

procedure move_version(var s: State; old: Ballot; b: Ballot);
begin
  if (s.version + 1) / 2 = old then s.version := s.version + 2 * (b - old); end;
end;

-- The prepare has found the proposer's own row, which a read may have returned, or the base of that row, which rules that out.
ruleset old: Ballot; b: Ballot; renews: boolean do
  rule "propose the same batch again" old < b & round[old].phase = Accepting & round[b].phase = Prepared &
      (round[b].base = round[old].base | (round[b].base = old & (!renews | BUG = version_lost_in_retry))) ==> begin
    round[b] := round[old];
    clear round[b].voter; clear round[old].batch;
    if !renews then return; end;
    move_version(round[b].result, old, b);
    for w: Request do move_version(round[b].answer[w], old, b); end;
  end;
end;

ruleset b: Ballot; n: Node do
  rule "accept" round[b].phase = Accepting & b >= promised[n] ==> begin
    promised[n] := b; accepted[n] := b;
    round[b].voter[n] := true;
  end;

  rule "a majority has acknowledged" forall other: Node do other = n | round[b].voter[other] end ==> begin finish(b); end;
end;
