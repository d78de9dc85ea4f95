// Two-phase commit in four steps: prepare, decide, and the death of the coordinator after and before the decision.
import type { BankCommand, BankState } from '../engine/bank.ts'
import type { Lesson, Play } from './lesson.ts'
import { leaderIn } from './lesson.ts'

type BankPlay = Play<BankState, BankCommand>

/** The sum of both accounts. */
export const totalOf = ({ accounts }: BankState): number =>
  accounts.reduce((sum, { balance }) => sum + balance, 0)

/** For example `ann = 70, zoe = 130`. */
export const balancesOf = ({ accounts }: BankState): string =>
  accounts.map(({ key, balance }) => `${key} = ${balance}`).join(', ')

const isUnlocked = ({ accounts }: BankState): boolean =>
  accounts.every(({ staged }) => staged === undefined)

const prepare: BankPlay = {
  commands: () => [{ kind: 'transfer' }],
  isOver: ({ coordinator }) => coordinator === 'decide',
}

const decide: BankPlay = {
  commands: () => [{ kind: 'resume', until: 'resolve' }],
  isOver: ({ coordinator }) => coordinator === 'resolve',
}

const coordinatorDies: BankPlay = {
  commands: () => [{ kind: 'kill-coordinator' }, { kind: 'read' }],
  isOver: ({ read }) => typeof read === 'number',
}

export const transactionsLesson: Lesson<BankState, BankCommand> = {
  name: 'transactions',
  title: 'A transaction across two shards',
  open: (engines, seed) => engines.createBank(seed),
  speed: 0.3,
  view: 'accounts',
  next: { page: './', text: 'Build and break your own cluster in the lab' },
  problem: [
    'The accounts ann and zoe hold 100 each. They are in different shards, and each shard has its own Raft log. A transfer must change both accounts or neither, but no single log entry can reach both.',
    'The solution is two-phase commit. Here its coordinator is the client that calls transact; usually a host does that for the client. Either can die at any moment.',
  ],
  steps: [
    {
      title: 'Prepare: stage and lock',
      before: [
        'The coordinator transfers 30 from ann to zoe. It picks shard 0 as the primary, which will record the decision. First it sends a prepare request to shard 1.',
      ],
      question: 'What does shard 1 do with “add 30 to zoe”?',
      answers: [
        { text: 'It writes 130, and undoes that if necessary.', isRight: false },
        { text: 'It stages 130 and locks the key.', isRight: true },
      ],
      ...prepare,
      after: (state) => [
        `The balances are unchanged: ${balancesOf(state)}. Shard 1 has promised that it can commit, and the lock keeps that promise true.`,
        'The prepare is a replicated log entry, so the lock and the staged value survive the loss of the shard’s leader.',
      ],
      code: {
        file: 'packages/kv/src/machine/transaction-phases.ts',
        text: `  table.add(phase.id, prepared)`,
        meaning:
          '`prepared` holds the locks, the staged writes and the number of the primary shard.',
      },
    },
    {
      title: 'Decide: the commit point',
      before: [
        'The coordinator now sends a decide request to the primary. Afterwards it will send a resolve request to shard 1, which applies the staged value and releases the lock.',
      ],
      question: 'When is the transaction committed?',
      answers: [
        { text: 'When the decide entry commits in shard 0.', isRight: true },
        { text: 'When the coordinator gets the response.', isRight: false },
        { text: 'When both shards have their new balance.', isRight: false },
      ],
      ...decide,
      after: (state) => [
        'One log entry checked that ann has at least 30, subtracted 30 and recorded the decision. The outcome is now final.',
        `The stored balances add up to ${totalOf(state)}. No linearizable read can see that, because zoe is still locked.`,
      ],
      code: {
        file: 'packages/kv/src/machine/transaction-phases.ts',
        text: `  keys.write(branch.writes, revision, shard.changes)
  if (phase.type === 'decide' && phase.participants.length > 0) {
    table.decisions.set(phase.id, { outcome, since: phase.since, participants: phase.participants })`,
        meaning:
          'The write and the decision record come from the same entry, so a replica has both or neither.',
      },
    },
    {
      title: 'The coordinator dies after the decision',
      before: [
        'The coordinator is killed before it sends the resolve request. Another client reads zoe.',
      ],
      question: 'What does the read return?',
      answers: [
        { text: '100, immediately.', isRight: false },
        { text: 'Nothing until the coordinator restarts.', isRight: false },
        { text: '130, after a short wait.', isRight: true },
      ],
      ...coordinatorDies,
      after: (state) => [
        `Because a read was waiting for the lock, the leader of shard 1 asked the primary for the outcome. The primary replied that it had already committed. So shard 1 committed too, and the read returned ${state.read}.`,
        'Classic two-phase commit blocks here, because only the coordinator knows the decision. This decision is replicated.',
      ],
      code: {
        file: 'packages/kv/src/replica/transaction-recovery.ts',
        text: `      if (outcome !== undefined && machine.transactions.prepared.has(id))
        await this.#apply(machine.shard, id, outcome)`,
        meaning: 'The locked shard applies the `outcome` that the primary returns.',
      },
    },
    {
      title: 'The coordinator dies before the decision',
      before: [
        'A new client starts a second transfer of 30. It is killed after the prepare, before it sends the decide request. To shard 1, this looks exactly like step 3.',
      ],
      question: 'What happens to the second transfer?',
      answers: [
        { text: 'It commits, because shard 1 is prepared.', isRight: false },
        { text: 'It aborts, and the lock is released.', isRight: true },
      ],
      commands: () => [{ kind: 'transfer', diesAfterPrepare: true }],
      isOver: (state) => state.coordinator === 'dead' && isUnlocked(state),
      after: (state) => [
        `After a second, shard 1 asked the primary to abort: the entry “try abort”. The primary had no decision, so it recorded an abort. Shard 1 discarded the staged value: ${balancesOf(state)}.`,
        'The entry “forget” deletes a decision record that no shard needs any more.',
      ],
      code: {
        file: 'packages/kv/src/machine/transaction-phases.ts',
        text: `  const decision = table.decisions.get(id)
  if (decision !== undefined) return decision.outcome`,
        meaning:
          'Decide and abort go through the same log, and the first one wins. Without a `decision`, the next lines record an abort.',
      },
    },
  ],
  whatIfs: [
    {
      afterStep: 1,
      question: 'What if the coordinator is only slow?',
      plays: [
        { commands: () => [], isOver: isUnlocked },
        {
          commands: () => [{ kind: 'resume' }],
          isOver: ({ coordinator }) => coordinator === 'done',
        },
      ],
      answer:
        'The shards cannot tell slow from dead, so they abort. The primary rejects the late decide request, and the client retries with a new prepare. The money moves exactly once.',
    },
    {
      afterStep: 2,
      question: 'What if the coordinator and the primary’s leader both die?',
      plays: [
        { commands: (state) => [{ kind: 'kill', host: leaderIn(state) }], isOver: () => true },
        coordinatorDies,
      ],
      answer:
        'The other two hosts elect a leader, whose log has the decide entry. The transfer still commits; zoe stays locked until the election is over.',
    },
  ],
  ending: {
    before:
      'Let a locked shard abort after a timeout, without asking the primary. The coordinator dies after the decision, as in step 3, but nobody reads zoe.',
    plays: [
      prepare,
      decide,
      { commands: () => [{ kind: 'kill-coordinator' }], isOver: isUnlocked },
    ],
    check: (state) =>
      totalOf(state) === 200
        ? undefined
        : `atomicity: the total is ${totalOf(state)}, expected 200`,
    violation: (state) => `Only half of the transfer happened: ${balancesOf(state)}.`,
    after:
      'Shard 0 committed and shard 1 aborted, so 30 vanished. A prepared shard must not decide by itself: a timeout says nothing about the outcome.',
  },
  papers: [
    {
      title: 'Consensus on Transaction Commit',
      source:
        'Jim Gray and Leslie Lamport, ACM Transactions on Database Systems 31 (1), 2006: why two-phase commit blocks, and how consensus avoids it',
      url: 'https://arxiv.org/abs/cs/0408036',
    },
  ],
}
