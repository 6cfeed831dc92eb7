-- Time: a holder renews a lease, while one reader of any kind takes arbitrarily long for each of its steps.
-- docs/internals/specification.md has the bounds, and what this model leaves out.
--
-- The lease is a linearizable register that holds an expiry time, and all clocks are exact. A second key, the sibling, begins
-- with the same expiry time and is never renewed.
type
  -- The rules. Each has the name of the bug that removes it.
  Bug: enum {
    none,
    expiry_late_in_get,      -- A get judges an expiry at the time of its question.
    expiry_late_in_round,    -- A linearizable read judges an expiry at its prepare.
    expiry_late_in_refusal,  -- Without an accept, no write is refused for an expiry that followed its prepare.
    expiry_unasked_in_watch, -- A watcher reads a key before it reports the expiry.
    expiry_inside_txn,       -- A transaction does not keep a value that has expired under its lock.
    streak_keeps_old_time    -- A write leaves the one-round path if the ballot's time is old.
  };

const
  BUG: none;
  TICKS: 7;
  TTL: 3;
  SLACK: 2;  -- A ballot serves the writes that begin within this time.

type
  Time: 0..TICKS;
  Expiry: 0..TICKS + TTL;
  -- Get stands for all reads without a promise: those of libkv and of a node, scans, sessions, and the fields of a hash.
  Kind: enum { Get, Watch, RoundRead, IfPresent, IfAbsent, Transaction };

var
  now: Time;
  lease: Expiry;
  notified: Expiry;  -- The latest renewal of which the watcher knows.
  locked: boolean;

  kind: Kind;
  step: enum { Idle, Asked, Sampled, SiblingRead, Answered };
  asked: Time;
  seen: Expiry;
  preempted: boolean;  -- A renewal has followed the reader's prepare, so the reader's accept would fail.
  saw_lease, saw_sibling: boolean;
  existed: array [boolean] of array [boolean] of boolean;  -- The presence of the lease and the sibling, at any moment of the read.

  ballot: Time;  -- The time in the version of the latest renewal.
  has_put: boolean;
  put_time: Time;  -- Of an unordered put on the other side of a network partition.

procedure note_moment();
begin
  if step != Idle & step != Answered then existed[lease > now][TTL > now] := true; end;
end;

procedure finish();
begin
  step := Answered; locked := false;
  clear asked; clear seen; clear preempted; clear saw_lease; clear saw_sibling; clear existed;
end;

procedure report(present: boolean);
begin
  assert existed[present][false] | existed[present][true] "not linearizable: the lease was never in the reported state";
  finish();
end;

procedure ask();
begin
  step := Asked; asked := now; locked := false;
  note_moment();
end;

startstate begin
  now := 0; lease := TTL; notified := TTL;
  clear kind; clear ballot; clear has_put; clear put_time;
  finish();
  step := Idle;
end;

rule "time passes" now < TICKS ==> begin now := now + 1; note_moment(); end;

---- Writers

-- On the one-round path, the new version keeps the time of the last prepare.
ruleset prepares: boolean do
  rule "renew" lease > now & !locked & (prepares | now < ballot + SLACK | BUG = streak_keeps_old_time) ==> begin
    if prepares then ballot := now; end;
    assert !has_put | now < put_time + SLACK | ballot > put_time "not linearizable: an earlier put will replace the renewal";
    lease := now + TTL;
    preempted := step = Sampled;
    note_moment();
  end;
end;

rule "an unordered put is acknowledged" !has_put & step = Idle ==> begin has_put := true; put_time := now; end;

rule "the watcher is notified" step = Idle ==> begin notified := lease; end;

---- Readers

ruleset k: Kind do
  rule "begin" step = Idle & !has_put & (k != Watch | notified <= now) ==> begin
    kind := k;
    ask();
    if k = Watch & BUG = expiry_unasked_in_watch then report(false); end;
  end;
end;

rule "the replicas answer" step = Asked ==> begin
  step := Sampled; seen := lease; preempted := false;
  if kind = Transaction then locked := true; saw_lease := lease > now; end;
end;

rule "a get judges the answer" step = Sampled & (kind = Get | kind = Watch) ==> begin
  report(seen > (BUG = expiry_late_in_get ? now : asked));
end;

rule "a round reads without an accept" step = Sampled & kind = RoundRead ==> begin
  report(seen > (BUG = expiry_late_in_round ? now : asked));
end;

-- A write is judged at the present time, so that it does not revive the lease. Only an accept confirms that judgement.
rule "a round judges a condition" step = Sampled & (kind = IfPresent | kind = IfAbsent) ==>
var present: boolean;
begin
  present := seen > now;
  if present = (kind = IfPresent) ? preempted : (!present & seen > asked & BUG != expiry_late_in_refusal) then
    ask();
  else
    report(present);
  end;
end;

rule "a transaction reads the sibling" step = Sampled & kind = Transaction ==> begin
  step := SiblingRead; saw_sibling := TTL > now;
end;

rule "a transaction has read all keys" step = SiblingRead ==> begin
  if saw_lease & seen <= now & BUG != expiry_inside_txn then
    ask();
  else
    assert existed[saw_lease][saw_sibling] "not linearizable: the two keys never had these states together";
    finish();
  end;
end;
