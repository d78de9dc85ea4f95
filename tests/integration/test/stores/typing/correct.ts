// Correct programs, which every supported compiler must accept. They are compiled, and never run.
import { hostStore, serveStores } from '@quorate/cluster'
import type { DefineStoreOptions, ServeStoresOptions } from '@quorate/cluster'
import { testStore } from '@quorate/cluster/testing'
import type { TestControls, TestStore } from '@quorate/cluster/testing'
import type { StateFunctions } from '@quorate/runtime'
import { defineStore, taskTypes, withTasks } from 'quorate'
import type {
  ClientOf,
  CommandContext,
  EachClientOf,
  HostClientOf,
  KeyCommandContext,
  Store,
  StoreClient,
  StoreDefinition,
  TaskError,
} from 'quorate'
import { z } from 'zod'

type Same<A, B> = 0 extends 1 & A ? false : [A, B] extends [B, A] ? true : false
declare function typeOf<Actual>(value: Actual): {
  is<Expected>(proof: Same<Actual, Expected>): void
}
declare const store: Store
declare const serving: ServeStoresOptions

export const orders = defineStore({
  name: 'orders',
  perKey: { status: 'new', cents: 0 },
  commands: {
    place(order, cents: number) {
      order.cents = cents
      this.task('charge', [this.key, cents], { done: 'paid', failed: 'cancel' })
      this.schedule('timeout', 900_000, 'cancel')
    },
    paid(order) {
      order.status = 'paid'
      this.cancel('timeout')
    },
    cancel(order) {
      order.status = 'cancelled'
    },
  },
  internal: ['paid', 'cancel'],
  queries: { status: (order) => order.status },
})
typeOf(await store.use(orders).key('a').status()).is<string>(true)
typeOf((await store.use(orders).keys()).keys).is<string[]>(true)
await hostStore(store.kv.cluster, orders).key('a').paid()
export const anyClient: ClientOf<typeof orders> = store.use(orders)
export const withEach: ClientOf<typeof orders> & EachClientOf<typeof orders> = store.use(orders)
for await (const entry of withEach.each({ prefix: ['eu'] }).status())
  typeOf(entry).is<[string, string]>(true)
typeOf<keyof ReturnType<typeof withEach.each>>('status').is<'status'>(true)
// A fake client needs no `each`.
export const fake: ClientOf<typeof orders> = {
  shards: 1,
  key: (key) => anyClient.key(key),
  keys: () => anyClient.keys(),
  watch: anyClient.watch,
}
declare const hostFake: HostClientOf<typeof orders>
const controls: TestControls<typeof orders> = { ...testStore(orders), as: () => fake }
export const fakeTestStore: TestStore<typeof orders> = { ...hostFake, ...controls }
export const realTestStore: TestStore<typeof orders> = testStore(orders)
;(await testStore(orders).use(orders).upgrade(orders)).as('ada').each().status()
withTasks(orders, {
  async charge() {
    for await (const [key] of this.use(orders).each().status()) typeOf(key).is<string>(true)
  },
})

type Json = string | number | boolean | null | Json[] | { [field: string]: Json }
type Expression = number | ['sum', Expression, Expression]
type UserId = string & { readonly brand: 'user' }
interface Post {
  text: string
  author?: UserId
  replies: Post[]
}
interface Thread {
  posts: Post[]
  votes: Record<string, number>
  phase: { is: 'open' } | { is: 'closed'; at: number }
  tags: readonly string[]
  place: [number, number] | null
  formula?: Expression
  extra?: Json
  opaque?: unknown
}
declare const emptyThread: Thread
declare function sizeOf(thread: Thread): number
declare function released(context: CommandContext): void
function remind(context: KeyCommandContext): void {
  context.schedule('reminder', 1, 'ping', 1)
  context.task('translate', ['text'], { done: 'translated' })
}

export const threads = defineStore({
  name: 'threads',
  version: 3,
  migrations: {
    2(thread) {
      thread.posts = thread.messages
      this.schedule(this.key, 1, 'ping', 1)
    },
    3: null,
  },
  schemas: {
    post: [z.object({ text: z.string() }), z.enum(['top', 'end']).optional()],
    close: [z.string().transform((text) => new Date(text))],
    latest: [z.number().default(10)],
  },
  perKey: emptyThread,
  tasks: taskTypes<{ translate(text: string): Promise<string>; notify(): void }>(),
  commands: {
    post(thread, { text }: { text: string }, _where?: 'top' | 'end') {
      const post: Post = { text, replies: [] }
      thread.posts.push(post)
      this.task('notify', [])
      this.task('translate', [text], { done: 'translated', failed: 'untranslated' })
      remind(this)
      released(this)
      return { post, key: this.key, at: this.now() }
    },
    translate(_thread, text: string) {
      return this.task('translate', [text], { done: 'translated' })
    },
    translated(_thread, _result: string, _text: string) {},
    untranslated: (_thread, error: TaskError) => error.message,
    ping(_thread, count: number) {
      this.schedule('ball', 1, 'pong', count)
      return this.cancel('other')
    },
    pong(_thread, count = 1) {
      this.schedule('ball', 1, 'ping', count)
      this.schedule('self', 1, 'pong')
      if (!this.exists) return undefined
      return this.user
    },
    close(thread, at: Date) {
      thread.phase = { is: 'closed', at: at.getTime() }
    },
    tag: (thread, ...tags: string[]) => (thread.tags = tags),
    attach: (thread, extra: Json) => (thread.extra = extra),
    refuse() {
      throw new Error('refused')
    },
  },
  queries: {
    all: (thread) => thread,
    size: (thread) => sizeOf(thread),
    annotated: sizeOf,
    entries: (thread) => Object.entries(thread.posts),
    latest: (thread, count: number) => thread.posts.slice(-count),
    closedAt: ({ phase }) => (phase.is === 'closed' ? phase.at : null),
    vote(thread) {
      return this.exists ? thread.votes[this.key] : undefined
    },
  },
})
const thread = store.use(threads).key('a')
typeOf(await thread.post({ text: '' })).is<{ post: Post; key: string; at: number }>(true)
typeOf(await thread.pong(2)).is<string | undefined>(true)
typeOf(await thread.latest(undefined)).is<Post[]>(true)
typeOf(await thread.attach([{ a: 1 }])).is<Json>(true)
typeOf(await thread.vote()).is<number | undefined>(true)
await thread.close('2030-01-01')
await thread.tag('a', 'b')
const copy = await thread.all()
copy.posts.pop()
sizeOf(copy)
for (const [, post] of await thread.entries()) post.replies.pop()

export const lists = defineStore({
  name: 'lists',
  perKey: [] as string[],
  commands: { add: (list, item: string) => list.push(item) },
})
typeOf(await store.use(lists).key('a').add('b')).is<number>(true)

export const flags = defineStore({
  name: 'flags',
  perKey: {
    isOn: false,
    owner: null as string | null,
    log: [] as Post[],
    level: 'low' as 'low' | 'high',
    nested: { isSet: true },
  },
  commands: {
    turn(flag) {
      flag.isOn = true
      flag.nested.isSet = false
      flag.level = 'high'
    },
  },
})

// The forms in which the compiler checks neither values nor timers.
const counter = defineStore({
  name: 'counter',
  initial: { count: 0, since: undefined as Date | undefined, log: [] as number[] },
  schemas: { add: [z.unknown()] },
  commands: {
    add(state, command: string) {
      this.schedule('id', 1, command, this.key, this.shard)
      return state.count + this.now()
    },
    annotated(this: CommandContext) {},
  },
  queries: { last: (state) => state.log.pop() },
})
typeOf(await store.use(counter).shard(0).add('add')).is<number>(true)
const byHand: CommandContext = { user: undefined, now: () => 0, schedule() {}, cancel: () => true }
counter.commands.annotated.call(byHand)
export function wrapped<
  State extends object,
  Commands extends StateFunctions<State>,
  Queries extends StateFunctions<State>,
>(options: DefineStoreOptions<State, Commands, Queries>): StoreClient<Commands, unknown>[] {
  return [
    store.use(defineStore(options)),
    store.use(defineStore<State, Commands, Queries>(options)),
  ]
}
export function register<Value>(value: Value): Promise<Value> {
  const definition = defineStore({
    name: 'register',
    initial: { value },
    commands: { get: (state) => state.value },
  })
  return store.use(definition).shard(0).get()
}
export const loose: Parameters<typeof defineStore>[0] = { name: 'a', initial: {}, commands: {} }
store.use(JSON.parse('a definition of type any')).shard(0)
declare const use: <C, Q>(definition: StoreDefinition<C, Q>) => StoreClient<C, Q>
export const mocks: Pick<Store, 'use'>[] = [{ use }, { use: (definition) => use(definition) }]

const accounts = defineStore({
  name: 'accounts',
  perKey: { cents: 0, owners: [] as string[] },
  commands: {
    transfer(account, to: string, cents: number) {
      typeOf(this.call(to).deposit(`${cents}`)).is<number>(true)
      typeOf(this.call([to, 1]).owners()).is<string[]>(true)
      close(this, to)
      return (account.cents -= cents)
    },
    deposit: (account, cents: number) => (account.cents += cents),
    sum(account, [next, ...rest]: string[]): number {
      return account.cents + (next === undefined ? 0 : this.call(next).sum(rest))
    },
    // These results are `any`, but the other functions keep their types.
    forward(_account, to: string) {
      return this.call(to).forward(to)
    },
    peek(_account, to: string) {
      const owners = this.call(to).owners()
      return { owners, key: this.key }
    },
  },
  queries: { owners: (account) => account.owners },
  schemas: { deposit: [z.string().transform(Number)] },
  internal: ['deposit'],
  allowCall: ({ user, key, name }) => name === 'deposit' && key.startsWith(`{${user}}`),
})
function close(self: KeyCommandContext, key: string): void {
  self.call(key).anything()
}
typeOf(await store.use(accounts).key('a').transfer('b', 1)).is<number>(true)
typeOf(await store.use(accounts).key('a').sum(['b'])).is<number>(true)
typeOf(await store.use(accounts).key('a').owners()).is<string[]>(true)
typeOf((await store.use(accounts).key('a').peek('b')).key).is<string>(true)

await serveStores({ ...serving, stores: [store.use(orders), store.use(counter)] })
