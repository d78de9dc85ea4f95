// Reads in five steps: who may answer, what a host that is cut off knows, and what a former leader does.
import type { NodeId } from '@quorate/core'
import type { Command } from '../engine/commands.ts'
import type { LabState } from '../engine/lab.ts'
import type { Lesson } from './lesson.ts'
import { groupIn, leaderIn, openStore } from './lesson.ts'
import { hasEvent, isSettled, leaderIsolated, links, wait } from './plays.ts'

/** What a host says about a read of x. */
const READ = /^(\w) reads .*"x": (?:"(.*)"|.*)$/

export const readsLesson: Lesson = {
  name: 'reads',
  title: 'What may a read return?',
  open: openStore({ consensus: 'raft' }, 'slow', 8_000, [{ kind: 'put', key: 'x', value: '1' }]),
  speed: 0.5,
  view: 'logs',
  next: { page: 'hashing', text: 'See how keys are spread over many hosts' },
  problem: [
    'A value has copies on five hosts, and every host could answer a read at once. But copies are not equal at every moment. A read that returns an old value can sell the last seat twice.',
    'A store is linearizable if it behaves like a single copy: once a write has been answered, every later read returns it, or something newer. This lesson shows what that costs, and what you get if you do not pay.',
  ],
  steps: [
    {
      title: 'The leader is asked',
      before: [
        'x is 1 on all five hosts. A program on a host that follows asks for x, and wants the newest value. So its host passes the question on to the leader, which has every write that was ever committed.',
      ],
      question: 'What does the leader do before it answers?',
      answers: [
        { text: 'Nothing: it has the newest value.', isRight: false },
        { text: 'It asks the others whether it still leads.', isRight: true },
        { text: 'It writes the question into the log.', isRight: false },
      ],
      commands: (state) => [ask(follower(state), 'linearizable')],
      isOver: hasAnswer,
      after: (state, start) => [
        `${said(state, start)}. Before that, leader ${leaderIn(state)} noted how far the log was committed and sent a round of heartbeats. A majority confirmed it.`,
        'Without the round it could be wrong: the others may have elected a new leader that has accepted newer writes. You will see this happen in the last step. To write each question into the log would be right as well, but would cost a write to every disk.',
      ],
      code: {
        file: 'packages/core/src/algorithm/read-barriers.ts',
        text: `    const read: LeaderRead = { from, id, index: this.#rules.committed(r), round: -1, deadline }`,
        meaning:
          'The read keeps the commit index of this moment. It is answered when a round that began later is confirmed, and this index applied.',
      },
    },
    {
      title: 'A host is cut off',
      before: [
        'Now all links of one follower are cut. It runs, but no message reaches it. Then a client of the others writes x = 2.',
      ],
      question: 'Is the write done?',
      answers: [
        { text: 'Yes: four of five hosts are more than a majority.', isRight: true },
        { text: 'No: one copy would be out of date.', isRight: false },
      ],
      commands: (state) => [
        ...links(state, follower(state)).map((link) => ({ kind: 'cut', ...link }) as const),
        { kind: 'put', key: 'x', value: '2' },
      ],
      isOver: (state) => state.happenings.some(({ text }) => text.startsWith('"x" is "2"')),
      after: (state) => [
        `x is 2 now, and the client knows it. Host ${cutOff(state)} has no way to learn it. To wait for every copy would mean that one broken cable stops all writes.`,
      ],
      code: {
        file: 'packages/core/src/quorum.ts',
        text: `  const reached = voters.map(indexOf).sort((a, b) => b - a)
  return reached[need - 1] as LogIndex`,
        meaning:
          'Sorted from the longest log to the shortest, the third of five says how far a majority has come.',
      },
    },
    {
      title: 'Its own copy',
      before: [
        'A program on the host that is cut off asks for x. It wants an answer at once, and takes what its own host has: a local read.',
      ],
      question: 'What does it get?',
      answers: [
        { text: '2, the newest value.', isRight: false },
        { text: '1, which is out of date.', isRight: true },
        { text: 'An error.', isRight: false },
      ],
      commands: (state) => [ask(cutOff(state), 'local')],
      isOver: hasAnswer,
      after: (state, start) => [
        `${said(state, start)}. That took no message at all, and it is wrong: x = 2 was done before the question was asked.`,
        'Local reads are fast, and work without a majority. Use them where an old value does no harm, as for a list of products. There are steps in between: a read can be bounded to a number of milliseconds behind the leader, or to everything that the same program has written and read before.',
      ],
      code: {
        file: 'packages/runtime/src/replica/replica.ts',
        text: `    if (mode === 'local' || (options.signal?.aborted !== true && this.#isLastBarrierValid())) {
      // These reads wait for no I/O, so a loop of them would starve timers and sockets.
      const { readBudget } = this.#context
      if (!readBudget.take()) {
        await readBudget.renewed
        this.#checkOpen()
      }
      return this.#driver.appliedIndex
    }`,
        meaning:
          'What this host has applied is enough. With several voters, every other kind of read waits for more.',
      },
    },
    {
      title: 'The newest value, or none',
      before: ['The same program asks again. This time it wants the newest value.'],
      question: 'What does it get?',
      answers: [
        { text: '1, after a while.', isRight: false },
        { text: '2, after a while.', isRight: false },
        { text: 'No answer.', isRight: true },
      ],
      commands: (state) => [ask(cutOff(state), 'linearizable')],
      isOver: hasAnswer,
      after: (state, start) => [
        `${said(state, start)}. The host cannot reach a leader, and does not guess.`,
        'This choice cannot be avoided. While a network is broken, a host that is cut off can be consistent and silent, or available and possibly wrong. That is what the CAP theorem says.',
      ],
      code: {
        file: 'packages/cluster/src/rpc/routed-call.ts',
        text: `      this.#end(new QuorateError(closed ? 'CLOSED' : 'TIMEOUT', message, { cause: error }))`,
        meaning:
          'The time of the call is over. A read had no effect, so the program can simply ask again.',
      },
    },
    {
      title: 'A leader that is none any more',
      before: [
        'The links are healed. Then all links of the leader are cut instead. It does not know that, and goes on to believe that it leads. A program on its host asks for the newest x.',
      ],
      question: 'What does the old leader answer?',
      answers: [
        { text: '2, because it has every committed write.', isRight: false },
        { text: 'Nothing.', isRight: true },
      ],
      commands: (state) => {
        const away = cutOff(state)
        const leader = leaderIn(state)
        const healed = links(state, away).map((link) => ({ kind: 'heal', ...link }) as const)
        const cut = links(state, leader).map((link) => ({ kind: 'cut', ...link }) as const)
        return [...healed, ...cut, ask(leader, 'linearizable')]
      },
      isOver: (state, start) =>
        hasAnswer(state, start) &&
        groupIn(state).leader !== undefined &&
        groupIn(state).epoch > groupIn(start).epoch,
      after: (state, start) => [
        `${said(state, start)}. No majority confirmed that ${leaderIn(start)} leads, and that was right: ${leaderIn(state)} leads now, in term ${groupIn(state).epoch}, and may have accepted newer writes.`,
        'So the round of the first step is what makes reads linearizable. A lease can save it: for a short time after a round no other leader can be elected, if all clocks run at nearly the same rate.',
      ],
      code: {
        file: 'packages/core/src/algorithm/read-barriers.ts',
        text: `    r.out.reject(read.id, 'NO_QUORUM', 'no quorum confirmed the read', r.id)`,
        meaning: 'The time for the read is over, and its round was not confirmed.',
      },
    },
  ],
  whatIfs: [
    {
      afterStep: 3,
      question: 'What if the links are healed?',
      plays: [
        {
          commands: ({ cuts }) => cuts.map(({ from, to }) => ({ kind: 'heal', from, to })),
          isOver: isSettled,
        },
      ],
      answer:
        'The host catches up, and its own copy is current again. This is eventual consistency: a local reader cannot tell when that has happened.',
    },
  ],
  ending: {
    before:
      'Let a leader answer reads without the round of heartbeats. The leader is cut off, and its clock is slow, so it does not step down in time. The others elect a leader and write x = 2. Then the old leader is asked.',
    plays: [
      {
        commands: (state) => [{ kind: 'fault', host: leaderIn(state), name: 'slow-clock' }],
        isOver: () => true,
      },
      wait(500),
      leaderIsolated,
      {
        commands: () => [{ kind: 'put', key: 'x', value: '2' }],
        isOver: (state) => hasEvent(state, '"x" is "2"'),
      },
      {
        commands: (state) => [
          { kind: 'fault', host: cutOff(state), name: 'normal-clock' },
          ask(cutOff(state), 'linearizable'),
        ],
        isOver: hasAnswer,
      },
    ],
    check: (state, start) =>
      answerIn(state, start)?.value === '1'
        ? `linearizability: ${said(state, start)} after x = 2 was confirmed`
        : undefined,
    violation: (state) =>
      `Host ${cutOff(state)} allowed a stale read: it missed the confirmed write x = 2.`,
    after:
      'The old leader accepted a read of its own copy, where x is still 1, after x = 2 was confirmed. With the round, it gives no answer, however wrong its clock is.',
  },
  papers: [
    {
      title: 'Linearizability: A Correctness Condition for Concurrent Objects',
      source: 'Maurice Herlihy and Jeannette Wing, ACM TOPLAS 12(3), 1990',
      url: 'https://dl.acm.org/doi/10.1145/78969.78972',
    },
    {
      title: 'Consensus: Bridging Theory and Practice',
      source:
        'Diego Ongaro, dissertation, Stanford University, 2014; reads without a log entry and leases are in section 6.4',
      url: 'https://github.com/ongardie/dissertation',
    },
    {
      title:
        'Brewer’s Conjecture and the Feasibility of Consistent, Available, Partition-Tolerant Web Services',
      source: 'Seth Gilbert and Nancy Lynch, ACM SIGACT News 33(2), 2002',
      url: 'https://dl.acm.org/doi/10.1145/564585.564601',
    },
  ],
}

function ask(host: NodeId, reads: 'linearizable' | 'local'): Command {
  return { kind: 'get', host, key: 'x', reads }
}

/** A host that does not lead, the last one by name. */
function follower(state: LabState): NodeId {
  const leader = leaderIn(state)
  return state.hosts.findLast(({ id }) => id !== leader)?.id ?? '?'
}

/** The host whose links are all cut. */
export function cutOff({ hosts, cuts }: LabState): NodeId {
  const isCut = (host: NodeId): boolean =>
    cuts.filter(({ from, to }) => from === host || to === host).length === hosts.length - 1
  return hosts.find(({ id }) => isCut(id))?.id ?? '?'
}

/** What a program on a host got when it read x in this step; without a value it had no answer. */
export function answerIn(
  state: LabState,
  start: LabState,
): { readonly host: NodeId; readonly value: string | undefined } | undefined {
  const old = new Set(start.happenings.map(({ text }) => text))
  const text = state.happenings.find((each) => READ.test(each.text) && !old.has(each.text))?.text
  const [, host, value] = READ.exec(text ?? '') ?? []
  return host === undefined ? undefined : { host, value }
}

/** Whether the reader's question of this step has an answer, or will have none. */
function hasAnswer(state: LabState, start: LabState): boolean {
  return answerIn(state, start) !== undefined
}

function said(state: LabState, start: LabState): string {
  const { host, value } = answerIn(state, start) ?? { host: '?', value: '?' }
  return value === undefined ? `Host ${host} got no answer` : `Host ${host} read x = ${value}`
}
