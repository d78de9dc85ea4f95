// Bugs of hosts and replicas: effects out of order, outcomes that are told wrongly, calls that run
// twice, and queues without an end.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/runtime/src'
const driver = 'packages/runtime/test/replica/driver.test.ts'
const hosts = 'packages/runtime/test/host/hosts.test.ts'
const lanes = 'packages/runtime/test/replica/lanes.test.ts'
const forwarding = 'packages/runtime/test/replica/forwarding.test.ts'
const barriers = 'packages/runtime/test/replica/barriers.test.ts'
const immediateReads = 'packages/runtime/test/replica/immediate-reads.test.ts'
const frames = 'packages/runtime/test/rpc/frames.test.ts'
const room = 'packages/runtime/test/replica/room.test.ts'
const soak = {
  file: 'tests/integration/test/capacity/runtime-soak.test.ts',
  name: 'hosts that stay',
}
const peers = 'packages/runtime/test/rpc/peers.test.ts'
const waiting = 'packages/runtime/test/time/waiting.test.ts'
const outgrownGroups = 'tests/integration/test/membership/outgrown-groups.long.test.ts'
const emptyReplicas = 'tests/integration/test/membership/empty-replicas.test.ts'
const composing = 'packages/runtime/test/host/composing.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'runtime-errors-without-text',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'readableErrors(options.logger ?? defaultLogger(this.id, this.clock))',
    replace: 'options.logger ?? defaultLogger(this.id, this.clock)',
    breaks: 'A line of pino says why something failed.',
    killedBy: [
      { file: 'packages/runtime/test/host/measuring.test.ts', name: 'errors have their text' },
    ],
  },
  {
    id: 'runtime-bug-says-nothing-happened',
    file: `${src}/rpc/frame.ts`,
    find: "return new QuorateError('OUTCOME_UNKNOWN', message, { cause: error })",
    replace: "return new QuorateError('UNAVAILABLE', message, { cause: error })",
    breaks: 'A handler that threw an error without a code may have done anything before it.',
    killedBy: [hosts, frames, peers],
  },
  {
    id: 'runtime-sleeper-not-woken',
    file: `${src}/replica/replica.ts`,
    find: "if (code === 'NOT_LEADER') this.#suspectLeader(leader)",
    replace: '',
    breaks: 'A follower that sleeps wakes by whatever is asked of it in its leader’s place.',
    killedBy: [
      forwarding,
      { file: 'tests/integration/test/hibernation/woken-by-requests.test.ts', name: 'a transfer' },
      { file: 'tests/integration/test/hibernation/woken-by-requests.test.ts', name: 'a change' },
    ],
  },
  {
    id: 'runtime-founds-what-it-forgot',
    file: `${src}/host/guards.ts`,
    find: 'rejoin && members && isNew !== true',
    replace: 'false',
    breaks: 'A host that has lost its votes founds no group by them.',
    killedBy: [composing],
  },
  {
    id: 'runtime-empty-does-not-ask',
    file: `${src}/replica/open-replica.ts`,
    find: 'initial && mustAsk',
    replace: 'initial && false',
    breaks: 'An empty replica asks before it votes.',
    killedBy: [{ file: emptyReplicas, name: 'a wiped host' }],
  },
  {
    id: 'runtime-empty-counted-joins',
    file: `${src}/bootstrap/decide.ts`,
    find: 'if (partner !== undefined)',
    replace: 'if (false)',
    breaks: 'A host that was counted as empty keeps its vote.',
    killedBy: [{ file: emptyReplicas, name: 'was counted' }],
  },
  {
    id: 'runtime-empty-ignores-absent-member',
    file: `${src}/bootstrap/decide.ts`,
    find: 'if (absent.length > 0)',
    replace: 'if (absent.length > 1)',
    breaks: 'A group is created only when every initial member is empty.',
    killedBy: [{ file: emptyReplicas, name: 'wait for the third' }],
  },
  {
    id: 'runtime-empty-ignores-stored',
    file: `${src}/bootstrap/decide.ts`,
    find: 'if (closed !== undefined)',
    replace: 'if (false)',
    breaks: 'A stored replica prevents a bootstrap before it is opened.',
    killedBy: [{ file: emptyReplicas, name: 'has not opened' }],
  },
  {
    id: 'runtime-empty-drop-keeps-run',
    file: `${src}/host/group-reports.ts`,
    find: 'this.#drops++',
    replace: '',
    breaks: 'A dropped replica has forgotten its votes.',
    killedBy: [{ file: emptyReplicas, name: 'a dropped replica' }],
  },
  {
    id: 'runtime-empty-always-unheard',
    file: `${src}/host/group-reports.ts`,
    find: '!core.heard.includes(asker)',
    replace: 'true',
    breaks: 'Only a host that never took part is advised to use isNew.',
    killedBy: [{ file: outgrownGroups, name: 'not advised to use isNew' }],
  },
  {
    id: 'runtime-empty-ignores-history',
    file: `${src}/bootstrap/reports.ts`,
    find: '[host, ...voters, ...history].some',
    replace: '[host, ...voters].some',
    breaks: 'A former member recognizes its group.',
    killedBy: [{ file: outgrownGroups, name: 'a removed initial voter' }],
  },
  {
    id: 'runtime-empty-history-not-completed',
    file: `${src}/host/group-starts.ts`,
    find: 'version > 1) this.#context.history.add(group, history)',
    replace: 'version > 1) return',
    breaks: 'A later member learns the former members.',
    killedBy: [{ file: outgrownGroups, name: 'added after the removal' }],
  },
  {
    id: 'runtime-empty-evidence-not-relayed',
    file: `${src}/host/group-reports.ts`,
    find: 'if (heard?.length)',
    replace: 'if (false)',
    breaks: 'An empty host passes on what it has heard.',
    killedBy: [{ file: outgrownGroups, name: 'passes on' }],
  },
  {
    id: 'runtime-empty-refuses-member',
    file: `${src}/host/group-starts.ts`,
    find: 'addresses.accept(peer)',
    replace: '',
    breaks: 'A wiped host accepts a member that it does not list.',
    killedBy: [{ file: outgrownGroups, name: 'accepts the dials' }],
  },
  {
    id: 'runtime-empty-merges-second-log',
    file: `${src}/host/create-host.ts`,
    find: 'if (replica.isSeparateFrom(from))',
    replace: 'if (false)',
    breaks: 'Two groups of one name stay apart.',
    killedBy: [{ file: emptyReplicas, name: 'a second log' }],
  },
  {
    id: 'runtime-empty-ready-while-joining',
    file: `${src}/host/ready.ts`,
    find: 'if (obstacle !== undefined && replayNoticeIn(obstacle) === undefined)',
    replace: 'if (false)',
    breaks: 'A ready host can vote.',
    killedBy: [{ file: emptyReplicas, name: 'replaced in turn' }],
  },
  {
    id: 'runtime-empty-healthy-while-joining',
    file: `${src}/host/health.ts`,
    find: 'if (pending.length === 0)',
    replace: 'if (true)',
    breaks: 'A joining host is not healthy.',
    killedBy: [{ file: emptyReplicas, name: 'replaced in turn' }],
  },
  {
    id: 'runtime-promise-before-durable',
    file: `${src}/replica/core-driver.ts`,
    find: 'if (this.#storage.durableSeq >= seq) this.#send(envelopes)',
    replace: 'if (this.#storage.lastSeq >= seq) this.#send(envelopes)',
    breaks: 'A message that promises something leaves only once the promise is durable.',
    killedBy: [driver],
  },
  {
    id: 'runtime-gates-open-out-of-order',
    file: `${src}/lanes/gates.ts`,
    find: 'if (gate.seq > seq) break',
    replace: 'if (gate.seq > seq + 1) break',
    breaks: 'A message waits for its own batch, not for the one before.',
    killedBy: [driver],
  },
  {
    id: 'runtime-write-again-after-failed-sync',
    file: `${src}/lanes/storage-lane.ts`,
    find: "if (!isQuorateError(error, 'NO_SPACE')) {",
    replace: 'if (error === undefined) {',
    breaks: 'A failed write ends the replica, and is not tried again.',
    killedBy: [driver],
  },
  {
    id: 'runtime-full-disk-reorders',
    file: `${src}/lanes/storage-lane.ts`,
    find: 'if (this.#retry === undefined && !this.#closed) this.#submit(batch)',
    replace: 'if (!this.#closed) this.#submit(batch)',
    breaks: 'Batches keep their order over a full disk.',
    killedBy: [driver],
  },
  {
    id: 'runtime-install-before-durable',
    file: `${src}/lanes/apply-lane.ts`,
    find: "if (item.type === 'install' && item.seq > this.#durableSeq) break",
    replace: "if (item.type === 'install' && item.seq < 0) break",
    breaks: 'A state machine is restored only once its snapshot is durably the group’s.',
    killedBy: [driver],
  },
  {
    id: 'runtime-snapshot-job-before-install',
    file: `${src}/lanes/apply-lane.ts`,
    find: "this.#queue.push({ type: 'install', snapshot, seq, bytes }, ...jobs)",
    replace: "this.#queue.push(...jobs, { type: 'install', snapshot, seq, bytes })",
    breaks: 'A snapshot says where the state stands that it holds.',
    killedBy: [lanes],
  },
  {
    id: 'runtime-throw-skips-entry',
    file: `${src}/lanes/apply-lane.ts`,
    find: `    } catch (error) {
      this.#fail(error)
    } finally {`,
    replace: `    } catch {
      this.appliedIndex++
    } finally {`,
    breaks: 'A state machine that throws ends its replica; no entry is skipped.',
    killedBy: [driver],
  },
  {
    id: 'runtime-read-before-applied',
    file: `${src}/replica/barriers.ts`,
    find: 'if (index <= applied) for (const waiter of round.waiters) waiter.resolve(applied)',
    replace: 'if (index >= 0) for (const waiter of round.waiters) waiter.resolve(applied)',
    breaks: 'A read waits until what it was promised is applied.',
    killedBy: [barriers],
  },
  {
    id: 'runtime-barrier-reused-by-any-voter',
    file: `${src}/replica/replica.ts`,
    find: 'voters.length === 1 && voters[0] === this.id && outgoing.length === 0',
    replace: 'true',
    breaks: 'Only a sole voter reuses a read barrier.',
    killedBy: [immediateReads],
  },
  {
    id: 'runtime-barrier-reused-after-step',
    file: `${src}/replica/core-driver.ts`,
    find: 'this.lastStepReadIndex = ',
    replace: 'this.lastStepReadIndex ??= ',
    breaks: 'A read barrier is reused only until the next step of the core.',
    killedBy: [immediateReads],
  },
  {
    id: 'runtime-reads-never-yield',
    file: `${src}/replica/replica.ts`,
    find: '!readBudget.take()',
    replace: 'false',
    breaks: 'A loop of reads lets timers and I/O run.',
    killedBy: [
      { file: 'packages/quorate/test/host/read-loops.long.test.ts', name: 'lets a timer fire' },
    ],
  },
  {
    id: 'runtime-rounds-outlive-readers',
    file: `${src}/replica/barriers.ts`,
    find: '        if (round.waiters.size === 0) round.forget()\n',
    replace: '',
    breaks: 'A round of reads is forgotten with the last of its readers.',
    killedBy: [barriers],
  },
  {
    id: 'runtime-timeout-says-dropped',
    file: `${src}/replica/proposals.ts`,
    find: `  return proposal.batch === 0
    ? new QuorateError('PROPOSAL_DROPPED'`,
    replace: `  return proposal.batch >= 0
    ? new QuorateError('PROPOSAL_DROPPED'`,
    breaks: 'A proposal that timed out may yet be applied, and says so.',
    killedBy: [driver],
  },
  {
    id: 'runtime-lost-connection-says-failed',
    file: `${src}/rpc/calls.ts`,
    find: "call.reject(new QuorateError('OUTCOME_UNKNOWN', `the connection to ${peer} was lost`))",
    replace: "call.reject(new QuorateError('UNAVAILABLE', `the connection to ${peer} was lost`))",
    breaks: 'A call whose connection was lost may have run, and says so.',
    killedBy: [hosts, forwarding],
  },
  {
    id: 'runtime-answer-of-a-stranger',
    file: `${src}/rpc/calls.ts`,
    find: 'if (call === undefined || call.to !== from) {',
    replace: 'if (call === undefined) {',
    breaks: 'Only the host that was called answers.',
    killedBy: [hosts],
  },
  {
    id: 'runtime-call-runs-twice',
    file: `${src}/rpc/calls.ts`,
    find: '    if (!this.#isNew(from, id)) return\n',
    replace: '    this.#isNew(from, id)\n',
    breaks: 'A call runs once, also where its frame comes twice.',
    killedBy: [forwarding],
  },
  {
    id: 'runtime-calls-of-a-new-connection-refused',
    file: `${src}/rpc/calls.ts`,
    find: '    this.#arrivals.delete(peer)\n',
    replace: '',
    breaks: 'A host that was restarted may call again.',
    killedBy: [forwarding],
  },
  {
    id: 'runtime-forward-without-end',
    file: `${src}/replica/forwarding.ts`,
    find: 'if (next !== id && hops === HOPS_MAX) throw error',
    replace: 'if (next !== id && hops === 100) throw error',
    breaks: 'A proposal is handed over twice at the most.',
    killedBy: [forwarding],
  },
  {
    id: 'runtime-forward-says-dropped',
    file: `${src}/replica/forwarding.ts`,
    find: 'throw isQuorateError(error) && !OUTCOMES.has(error.code) ? dropped(error) : error',
    replace: 'throw isQuorateError(error) ? dropped(error) : error',
    breaks: 'A forwarded proposal whose outcome is unknown is not called dropped.',
    killedBy: [forwarding],
  },
  {
    id: 'runtime-forward-anywhere',
    file: `${src}/replica/forwarding.ts`,
    find: "return typeof named === 'string' && isMember(named) ? named : leader()",
    replace: "return typeof named === 'string' ? named : leader()",
    breaks: 'A proposal is handed to members of its group only.',
    killedBy: [forwarding],
  },
  {
    id: 'runtime-full-leader-stays',
    file: `${src}/replica/yield-watch.ts`,
    find: `        this.#timer = undefined
        this.check()
`,
    replace: `        this.#timer = undefined
`,
    breaks: 'A leader without room looks for another one again and again.',
    killedBy: [room],
  },
  {
    id: 'runtime-full-leader-for-another',
    file: `${src}/replica/successor.ts`,
    find: "return best('yes') ?? (needsRoom ? undefined : best('cramped'))",
    replace: "return best('yes') ?? best('cramped')",
    breaks: 'Leadership does not wander between members of which none has room.',
    killedBy: [room],
  },
  {
    id: 'runtime-avoids-before-pending-ends',
    file: `${src}/replica/replica.ts`,
    find: 'return !this.leads || (this.#proposals?.size ?? 0) === 0',
    replace: 'return true',
    breaks: 'Leadership leaves a host only once the writes that it has taken have ended.',
    killedBy: [room, 'packages/runtime/test/host/closing.test.ts'],
  },
  {
    id: 'runtime-follower-without-room-refuses',
    file: `${src}/replica/replica.ts`,
    find: "if (this.#role === 'leader') this.#checkSpace(command)",
    replace: 'this.#checkSpace(command)',
    breaks: 'A write finds the leader, whose disk has room, also by way of a host that has none.',
    killedBy: [room],
  },
  {
    id: 'runtime-transfer-to-the-unwilling',
    file: `${src}/replica/replica.ts`,
    find: "if (readiness !== 'avoids' &&",
    replace: "if (readiness !== 'no' ||",
    breaks: 'A transfer that is asked for goes to no host that gives leadership away at once.',
    killedBy: [room],
  },
  {
    id: 'runtime-storage-untold',
    file: `${src}/host/create-host.ts`,
    find: '        ...storage.identity?.(),\n',
    replace: '',
    breaks: 'Peers are told which storage a host has.',
    killedBy: [composing],
  },
  {
    id: 'runtime-peer-ends-host',
    file: `${src}/host/create-host.ts`,
    find: `      this.#meters.malformed.add()
      this.#onMalformed(from, error)
    }
  }

  #onRecord`,
    replace: `      throw error
    }
  }

  #onRecord`,
    breaks: 'Bytes of a peer never end a host.',
    killedBy: [frames],
  },
  {
    id: 'runtime-algorithms-mixed',
    file: `${src}/host/create-host.ts`,
    find: 'if (replica.tag !== record.tag) {',
    replace: 'if (false) {',
    breaks: 'A message of another algorithm is kept from a replica.',
    killedBy: [frames],
  },
  {
    id: 'runtime-leaks-a-timer',
    file: `${src}/time/waiting.ts`,
    find: `      open = false
      timer.cancel()`,
    replace: `      open = false`,
    breaks: 'A call that has ended leaves no timer.',
    killedBy: [waiting],
  },
  {
    id: 'runtime-leaks-a-round',
    file: `${src}/replica/barriers.ts`,
    find: 'round.forget = () => void this.#passed.delete(round)',
    replace: 'round.forget = () => void this.#passed.add(round)',
    breaks: 'A read that has ended leaves nothing behind.',
    killedBy: [soak],
  },
  {
    id: 'runtime-timer-for-each-proposal',
    file: `${src}/replica/proposals.ts`,
    find: 'this.#sweeper ??= clock',
    replace: 'this.#sweeper = clock',
    breaks: 'The proposals of a replica share one timer.',
    killedBy: [soak],
  },
  {
    id: 'runtime-timer-outlives-host',
    file: `${src}/replica/proposals.ts`,
    find: 'this.#sweeper?.cancel()',
    replace: 'void this.#sweeper',
    breaks: 'A closed host leaves no timer behind.',
    killedBy: [{ ...soak, name: 'come and go' }],
  },
  {
    id: 'runtime-truncated-read-stops',
    file: `${src}/lanes/read-back.ts`,
    find: '&& wasTruncated()',
    replace: '&& !wasTruncated()',
    breaks: 'A replica goes on where it has truncated the entries of a pending read.',
    killedBy: [
      { file: 'packages/runtime/test/replica/replica-calls.test.ts', name: 'overtaken a read' },
    ],
  },
  {
    id: 'runtime-leaks-a-proposal',
    file: `${src}/replica/proposals.ts`,
    find: 'if (batch?.last === proposal.id) this.#batches.delete(proposal.batch)',
    replace: 'if (batch?.last === -1) this.#batches.delete(proposal.batch)',
    breaks: 'A proposal that has ended leaves nothing behind.',
    killedBy: [soak],
  },
  {
    id: 'runtime-option-ignored',
    file: `${src}/host/create-host.ts`,
    find: "    rejectUnknownOptions(options, OPTIONS, 'createHost')\n",
    replace: '',
    breaks: 'An option that there is not is refused.',
    killedBy: [composing],
  },
  {
    id: 'runtime-asks-for-what-is-gone',
    file: `${src}/snapshot/snapshot-exchange.ts`,
    find: 'else if (gone || ',
    replace: 'else if (',
    breaks: 'A snapshot that its donor has replaced is given up for the newer one.',
    killedBy: [hosts],
  },
  {
    id: 'runtime-gives-up-what-another-lacks',
    file: `${src}/snapshot/snapshot-exchange.ts`,
    find: 'if (donor === from[0]) gone =',
    replace: 'gone ||=',
    breaks: 'What arrived of a snapshot is not thrown away because another host never had it.',
    killedBy: [hosts],
  },
  {
    id: 'runtime-arrivals-window-kept',
    file: `${src}/rpc/arrivals.ts`,
    find: 'for (let at = Math.max(this.#last + 1, word - WORDS + 1); at <= word; at++)',
    replace: 'for (let at = Math.max(this.#last + 2, word - WORDS + 1); at <= word; at++)',
    breaks: 'A number that has not come yet is new.',
    killedBy: [{ file: forwarding, name: 'are told apart as by one who remembers all of them' }],
  },
  {
    id: 'runtime-share-unbounded',
    file: `${src}/rpc/calls.ts`,
    find: 'this.#serving >= pendingCallsMax || share >= Math.ceil(pendingCallsMax / 2)',
    replace: 'this.#serving >= pendingCallsMax',
    breaks: 'One peer leaves room for the calls of others.',
    killedBy: [{ file: peers, name: 'has half of what may be under way' }],
  },
  {
    id: 'runtime-share-never-given-back',
    file: `${src}/rpc/calls.ts`,
    find: 'if (left > 0) this.#shares.set(from, left)',
    replace: 'if (left >= 0) this.#shares.set(from, left + 1)',
    breaks: 'A call that has ended makes room for another.',
    killedBy: [{ file: peers, name: 'has half of what may be under way' }],
  },
  {
    id: 'runtime-codes-unchecked',
    file: `${src}/rpc/frame.ts`,
    find: 'if (!/^[A-Z][A-Z_]{0,63}$/.test(code)) {',
    replace: 'if (code === undefined) {',
    breaks: 'A peer puts no text of its choice where a code is kept.',
    killedBy: [{ file: peers, name: 'names codes of errors' }],
  },
  {
    id: 'runtime-readers-stay-open',
    file: `${src}/snapshot/snapshot-exchange.ts`,
    find: 'if (reader.idle) forget(key).catch(ignore)',
    replace: 'if (reader.idle && reader.offset < 0) forget(key).catch(ignore)',
    breaks: 'A snapshot that is no longer read is closed.',
    killedBy: [{ file: peers, name: 'leaves no file open for long' }],
  },
  {
    id: 'runtime-own-calls-endless',
    file: `${src}/rpc/calls.ts`,
    find: '    const own = to === host ? this.#services.get(service) : undefined\n',
    replace: `    const own = to === host ? this.#services.get(service) : undefined
    if (own !== undefined) {
      return own.handler(request, { from: host, signal: this.#closing.signal })
    }
`,
    breaks: 'A call of the host to itself ends with its deadline, its signal and the host.',
    killedBy: [{ file: peers, name: 'ends with its deadline' }],
    hangs: true,
  },
  {
    id: 'runtime-timers-overflow',
    file: 'packages/core/src/clock.ts',
    find: 'rest > 0',
    replace: 'rest > Number.MAX_VALUE',
    breaks: 'A timer waits for as long as it is told to.',
    killedBy: [
      { file: 'packages/core/test/contracts.test.ts', name: 'longer than the platform can' },
    ],
  },
  {
    id: 'runtime-frames-kept-by-entries',
    file: 'packages/core/src/algorithm/entries.ts',
    find: `  ownMemory(entries)
`,
    replace: '',
    breaks: 'An entry that is kept keeps nothing else of the frame that it came in.',
    killedBy: [
      {
        file: 'packages/core/test/entries.test.ts',
        name: 'hold no more memory than twice their own',
      },
    ],
  },
  {
    id: 'runtime-snapshot-in-one-turn',
    file: `${src}/snapshot/snapshot-taker.ts`,
    find: 'of inTurns(this.#host.clock, captured.chunks))',
    replace: 'of captured.chunks)',
    breaks: 'A large snapshot does not stop the other work of its host.',
    killedBy: ['packages/runtime/test/snapshot/snapshot-turns.test.ts'],
  },
  {
    id: 'runtime-later-replica-not-drained',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'if (this.#draining !== undefined) replica.drain({ signal: this.#drainEnd.signal }).catch(ignore)',
    replace: '',
    breaks: 'A drained host follows also in groups that it opens later.',
    killedBy: [
      {
        file: 'tests/integration/test/membership/drained-host.test.ts',
        name: 'opened after a drain',
      },
    ],
  },
  {
    id: 'runtime-late-refusal-ignored',
    file: `${src}/lanes/storage-lane.ts`,
    find: '(each.seq < seq ? each : { ...each })',
    replace: '({ ...each })',
    breaks: 'A refused batch is written again also if a later one was rejected first.',
    killedBy: [
      { file: 'packages/runtime/test/replica/lanes.test.ts', name: 'whose rejection comes' },
    ],
  },
]

/** Well-known bugs that have no place in these sources. */
export const notApplicable = [
  {
    bug: 'An unhandled rejection is swallowed.',
    why: 'The test runner fails on every one, in every test; there is no handler to take out.',
  },
  {
    bug: 'Timers go by the wall clock, and a clock that is set back stops them.',
    why: 'Only the injected clock is there, and a rule of the repository refuses any other.',
  },
]
