// Two releases of a store that starts tasks and keeps every outcome, and the requests of a schedule to one of its hosts.
import { ApplicationError, defineStore, withTasks } from '@quorate/cluster'
import type {
  BackupSource,
  Cluster,
  EachClient,
  StandaloneCluster,
  StoreClient,
  StoreDefinition,
  TaskContext,
} from '@quorate/cluster'
import type { Answer } from './answer-parent.ts'
import { callByName } from './releases.ts'

const CALL = { timeoutMs: 60_000 }

/** What a task does. A flaky task throws in its first attempt. */
export type Plan = 'plain' | 'flaky' | 'declined'

/** A started task, and the argument of each `done` or `failed` command that has run for it. */
export interface Job {
  readonly plan: Plan
  readonly idempotencyKey: string
  readonly outcomes: string[]
  /** The key of a second task, which the outcome starts through two timers. */
  followUpKey?: string
  /** How often the command has taken effect that every attempt calls with the task's idempotency key. */
  visits: number
  /** The numbers of the commands that the job's caller has made without waiting, as they were applied. */
  readonly steps: number[]
}

type State = Record<string, Record<string, Job>>

/** Version 2 renames the field of the jobs, and starts a task that version 1 does not implement. */
export function taskRelease(
  form: 'perKey' | 'initial',
  version: number,
  sleep: (ms: number) => Promise<void>,
  shards: number = 1,
): StoreDefinition {
  const field = `jobs${version}`
  const rename = (state: State): void => {
    state['jobs2'] = state['jobs1']!
    delete state['jobs1']
  }
  const definition = defineStore({
    name: form,
    version,
    shards,
    snapshots: { everyEntries: 50, keepEntries: 5 },
    ...({ [form]: { [field]: {} } } as { initial: State }),
    migrations: version === 1 ? {} : { 2: rename },
    commands: {
      begin(state: State, id: string, plan: Plan, ms: number) {
        const idempotencyKey = this.task(`work${version}`, [id, plan, ms], {
          done: 'done',
          failed: 'failed',
        })
        state[field]![id] = { plan, idempotencyKey, outcomes: [], visits: 0, steps: [] }
      },
      // A restore may have removed the job.
      step: (state: State, id: string, step: number) => state[field]![id]?.steps.push(step),
      visit: (state: State, id: string) => state[field]![id] && ++state[field]![id].visits,
      done(state: State, result: string, id: string) {
        state[field]![id]!.outcomes.push(`done ${result}`)
        this.schedule(id, 200, 'followUp', id, false)
      },
      failed(state: State, error: Error, id: string) {
        state[field]![id]!.outcomes.push(`failed ${error.message}`)
        this.schedule(id, 200, 'followUp', id, false)
      },
      followUp(state: State, id: string, isDue: boolean) {
        if (isDue) state[field]![id]!.followUpKey = this.task('work1', ['', 'plain', 0])
        else this.schedule(id, 200, 'followUp', id, true)
      },
    },
    queries: { jobs: (state: State) => state[field] },
  })
  async function work(this: TaskContext, id: string, plan: Plan, ms: number): Promise<string> {
    const { key, idempotencyKey, signal } = this
    if (id !== '') await this.use(definition).key(key!, { idempotencyKey, signal }).visit(id)
    await sleep(ms)
    if (plan === 'declined') throw new ApplicationError(this.idempotencyKey)
    if (plan === 'flaky' && this.attempt === 1) throw new Error('flaky')
    return this.idempotencyKey
  }
  return withTasks(
    definition,
    { work1: work, ...(version > 1 && { work2: work }) },
    { concurrency: 8 },
  )
}

/** The number of a call selects a key. The first key is one of the store with `initial`. */
export function taskAnswers(
  cluster: Cluster,
  backups: {
    backup: StandaloneCluster['backup']
    restore(source: BackupSource, options: { overwrite: true }): Promise<unknown>
  },
  [initial, perKey]: readonly StoreClient<unknown, unknown>[],
): Answer {
  const operations = {
    drain: (host: string) => cluster.admin.drain(host, CALL),
    reshard: (shards: number) => cluster.admin.reshard(shards, { store: 'perKey', ...CALL }),
    verify: () => cluster.admin.verify({ restore: false, ...CALL }),
    sets: async () => (await cluster.status(CALL)).sets,
    async each() {
      const entries: unknown[] = []
      const client = perKey as never as EachClient<{ jobs(state: object): object }>
      for await (const entry of client.each(CALL).jobs()) entries.push(entry)
      return entries
    },
    async backup() {
      const chunks: Uint8Array[] = []
      for await (const chunk of backups.backup({ compress: false, ...CALL })) chunks.push(chunk)
      return Buffer.concat(chunks).toString('base64')
    },
    async restore(backup: string) {
      async function* chunks(): AsyncGenerator<Uint8Array> {
        yield Buffer.from(backup, 'base64')
      }
      await backups.restore(chunks, { overwrite: true, ...CALL })
    },
  }
  return (key, name, args) =>
    callByName(
      name in operations ? operations : (key === 0 ? initial : perKey)!.key(`key-${key}`, CALL),
      name,
      args,
    )
}
