// Tests the rules of `this.call`, with which a command runs the functions of other records.
import { hashRing } from '@quorate/ring'
import { expect, test } from 'vitest'
import { ApplicationError, defineStore, storeAdmin } from '../../src/index.ts'
import type { KeyCommandContext, RecordCall } from '../../src/index.ts'
import { testStore } from '../../src/testing.ts'

const [A, B, C] = ['{t}/a', '{t}/b', '{t}/c']
const blank = { items: [] as unknown[], map: {} as Record<string, unknown> }
type Box = typeof blank
type Script = (self: KeyCommandContext, box: Box, ...args: never[]) => unknown

const scripts: Script[] = []
/** Returns the number with which the command `run` and the query `read` call a function. */
const script = (code: Script): number => scripts.push(code) - 1

const isText = {
  '~standard': {
    validate: (value: unknown) =>
      typeof value === 'string' ? { value: value.trim() } : { issues: [{ message: 'no text' }] },
  },
}

function boxesWith(options: { allowCall?: (call: RecordCall) => boolean } = {}, more: object = {}) {
  return defineStore({
    name: 'boxes',
    shards: 1,
    perKey: blank,
    commands: {
      run(box, id: number, ...args: unknown[]): unknown {
        return scripts[id]!(this, box, ...(args as never[]))
      },
      add: (box, item: unknown) => box.items.push(item),
      label: (box, text: string) => box.items.push(text),
      addTo(_box, _result: unknown, key: string) {
        this.call(key).add(this.user ?? 'host')
      },
    },
    queries: {
      items: (box) => box.items,
      read(box, id: number): unknown {
        return scripts[id]!(this as never, box)
      },
    },
    schemas: { label: [isText] },
    internal: ['add'],
    ...options,
    ...more,
  })
}

function open(...options: Parameters<typeof boxesWith>) {
  const taskKeys: string[] = []
  const store = testStore(boxesWith(...options), {
    tasks: {
      work() {
        taskKeys.push(this.idempotencyKey)
      },
    },
  })
  return {
    store,
    taskKeys,
    run: (key: string, code: Script) => store.key(key).run(script(code)),
    items: (...keys: string[]) => Promise.all(keys.map((key) => store.key(key).items())),
  }
}

/** Returns the result of `call`, or the message of its error. */
function caught(call: () => unknown): unknown {
  try {
    return call()
  } catch (error) {
    return (error as Error).message
  }
}

test('a called function has its own context, timers and tasks, and may be internal', async () => {
  const { store, taskKeys, run, items } = open()
  const inner = script((self) => {
    self.schedule('later', 10, 'add', 'timer')
    self.task('work', [])
    return [self.key, self.exists]
  })
  const result = await run(A, (self, box) => {
    box.items.push('own')
    return [self.call(B).run(inner), self.call(B).add('called'), self.call(B).items()]
  })
  expect(result).toEqual([[B, false], 1, ['called']])
  await store.advance(10)
  expect([await items(A, B), taskKeys.length]).toEqual([[['own'], ['called', 'timer']], 1])
})

test('a caller that throws undoes all calls, with their timers and tasks', async () => {
  const { store, run } = open()
  const inner = script((self) => {
    self.schedule('later', 10, 'add', 1)
    self.task('work', [])
    self.call(C).add(1)
  })
  const failing = run(A, (self) => {
    self.call(B).run(inner)
    throw new Error('no')
  })
  await expect(failing).rejects.toThrow('no')
  expect([(await store.keys()).keys, (await storeAdmin(store).listTimers()).rows]).toEqual([[], []])
})

test('a caught error undoes only its call, and an uncaught one reaches the client', async () => {
  const { run, items } = open()
  const refuse = script((self, box) => {
    box.items.push('undone')
    self.call(C).add('undone')
    throw new ApplicationError('taken', { code: 'TAKEN', details: { by: 'ada' } })
  })
  await run(A, (self, box) => {
    box.items.push('before')
    self.call(B).add('kept')
    box.items.push(caught(() => self.call(B).run(refuse)))
    self.call(B).add('after')
  })
  expect(await items(A, B, C)).toEqual([['before', 'taken'], ['kept', 'after'], []])
  await expect(run(A, (self) => self.call(B).run(refuse))).rejects.toMatchObject({
    code: 'TAKEN',
    details: { by: 'ada' },
  })
})

test('only the records that a function changes are stored, and a called record can delete itself', async () => {
  const { store, run, items } = open()
  await run(A, (self) => [self.call(B).add(1), self.call(C).items()])
  expect([(await store.keys()).keys, await items(B)]).toEqual([[B], [[1]]])
  const [remove, exists] = [script((self) => self.delete()), script((self) => self.exists)]
  expect(await run(A, (self) => (self.call(B).run(remove), self.call(B).read(exists)))).toBe(false)
  expect((await store.keys()).keys).toEqual([])
})

test('a deleted record keeps its task when its command changes only another record', async () => {
  const { store, taskKeys, run } = open()
  await run(A, (self) => [self.task('work', []), self.delete()].length)
  await run(A, (self) => self.call(B).add(1))
  await store.advance(0)
  expect([(await store.keys()).keys, taskKeys.length]).toEqual([[B], 1])
})

test('arguments and results are copies, and schemas apply', async () => {
  const { run, items } = open()
  const take = script((_, box, given: unknown[]) => {
    box.items.push(...given.splice(0))
    return box.items
  })
  await run(A, (self, box) => {
    box.items.push('a')
    self.call(B).run(take, box.items).push('lost')
    self.call(B).items().push('lost')
    self.call(C).label(' trimmed ')
    box.items.push(caught(() => self.call(C).label(7)))
  })
  const refusal = 'argument 1 of label is invalid: no text'
  expect(await items(A, B, C)).toEqual([['a', refusal], ['a'], ['trimmed']])
  await expect(run(A, (self) => self.call(B).add(new Date()))).rejects.toThrow('JSON cannot')
})

test('a constant that caller and callee both assign carries no data between them', async () => {
  const { store, run } = open()
  const EMPTY = { names: [] as string[] }
  function fill(self: KeyCommandContext, box: Box): Record<string, unknown> {
    const cart = (box.map['cart'] = EMPTY)
    cart.names.push(self.key)
    return Object.assign(cart, { [self.key]: 1 })
  }
  const inner = script((self, box) => void fill(self, box))
  await run(A, (self, box) => {
    const cart = fill(self, box)
    self.call(B).run(inner)
    // The assigned object must still inherit nothing.
    cart['inherits'] = 'constructor' in cart
  })
  const map = script((_, box) => box.map)
  expect([await store.key(A).read(map), await store.key(B).read(map), EMPTY]).toEqual([
    { cart: { names: [A], [A]: 1, inherits: false } },
    { cart: { names: [B], [B]: 1 } },
    { names: [] },
  ])
  expect(Object.getPrototypeOf(EMPTY)).toBe(Object.prototype)
})

test('a state that escapes from a call is read-only, and is stored as a copy', async () => {
  const { run, items } = open()
  let escaped: unknown[] = []
  const leak = script((_, box) => void (escaped = box.items).push('b'))
  await run(A, (self, box) => {
    self.call(B).run(leak)
    expect(() => escaped.push('lost')).toThrow('only a running command')
    box.items = escaped
    self.call(B).add('later')
  })
  await run(A, (_, box) => box.items.push('a'))
  expect(await items(B)).toEqual([['b', 'later']])
})

test('a called query sees the keys that earlier calls have added and deleted, and cannot write', async () => {
  const { run } = open()
  const change = script((_, { map }) => {
    delete map['x']
    Object.assign(map, { z: 1, x: 1 })
    delete map['y']
  })
  const [names, write] = [
    script((_, box) => Object.getOwnPropertyNames(box.map)),
    script((_, box) => box.items.push(1)),
  ]
  await run(B, (_, box) => void Object.assign(box.map, { x: 1, y: 1 }))
  expect(await run(A, (self) => (self.call(B).run(change), self.call(B).read(names)))).toEqual([
    'z',
    'x',
  ])
  await expect(run(A, (self) => self.call(B).read(write))).rejects.toThrow('only a running command')
})

test('another tag, a missing tag and a cycle fail the command, even if it catches the error', async () => {
  const { store, run } = open()
  const back = script((self) => caught(() => self.call(A).items()))
  const cases: readonly (readonly [from: string, to: unknown, message: string])[] = [
    [A, '{other}/a', 'same hash tag'],
    [A, 't', 'same hash tag'],
    ['t', A, 'same hash tag'],
    ['{}/a', '{}/b', 'same hash tag'],
    [A, undefined, 'must be a string'],
    [A, A.padEnd(1_025), '1024 bytes'],
    [A, A, 'already running'],
    [A, B, 'already running'],
  ]
  for (const [from, to, message] of cases) {
    const call = run(from, (self, box) =>
      box.items.push(caught(() => self.call(to as string).run(back))),
    )
    await expect(call).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining(message),
    })
  }
  const disguised = run(A, (self) => {
    caught(() => self.call('t').items())
    throw new ApplicationError('taken')
  })
  await expect(disguised).rejects.toThrow('same hash tag')
  expect((await store.keys()).keys).toEqual([])
  expect(await store.key(['{t}', 1]).run(script((self) => self.call(['{t}', 2]).add(1)))).toBe(1)
})

test('a partitioner that could separate a tag is refused', async () => {
  const partitioners = [hashRing({ shards: 1, hashTags: false }), { shards: 1, shardOf: () => 0 }]
  for (const partitioner of partitioners) {
    const { run } = open({}, { shards: undefined, partitioner })
    const call = run(A, (self) => self.call(B).add(1))
    await expect(call).rejects.toMatchObject({ code: 'NOT_SUPPORTED' })
  }
})

test('the depth, the records and the calls of a command are limited', async () => {
  const { store } = open()
  const nest: number = script((self, _, left: number) =>
    left === 0 ? 0 : caught(() => self.call(`{t}/${left}`).run(nest, left - 1)),
  )
  const repeat = (keyOf: (at: number) => string): number =>
    script((self, _, count: number) => {
      for (let at = 0; at < count; at++) caught(() => self.call(keyOf(at)).items())
    })
  const limits = [
    [nest, 8],
    [repeat((at) => `{t}/${at}`), 100],
    [repeat(() => B), 1_000],
  ] as const
  for (const [id, max] of limits) {
    await store.key(A).run(id, max)
    await expect(store.key(A).run(id, max + 1)).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      message: expect.stringContaining(`at most ${max} `),
    })
  }
})

test('a result that is too large fails the command, even if it catches the error', async () => {
  const { run } = open()
  const huge = script(() => 'x'.repeat(2_000_000))
  const outcome = run(A, (self) => caught(() => self.call(B).read(huge)))
  await expect(outcome).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
})

test('this.call refuses the name of a function as its second argument', async () => {
  const outcome = open().run(A, (self) => Reflect.apply(self.call, self, [B, 'add', 1]))
  await expect(outcome).rejects.toThrow('write this.call(key).name(arguments)')
})

test('this.call is refused after its command, in another command, and with initial', async () => {
  const { run, items } = open()
  let kept = (): unknown => undefined
  const use = script(() => kept())
  const nested = run(A, (self) => {
    kept = () => self.call(C).add(1)
    return self.call(B).run(use)
  })
  await expect(nested).rejects.toThrow('by its own command')
  expect(kept).toThrow('by its own command')
  expect(await items(C)).toEqual([[]])
  const commands = {
    go(this: object): void {
      ;(this as KeyCommandContext).call(B)
    },
  }
  const shared = testStore(defineStore({ name: 'shared', initial: {}, commands }))
  await expect(shared.key(A).go()).rejects.toThrow('needs perKey')
})

test('a change of a built-in object before a call still fails the command', async () => {
  const { run, items } = open()
  const call = run(A, (self) => {
    Reflect.set(Array, 'polluted', 1)
    self.call(B).add(1)
  })
  await expect(call).rejects.toThrow('must not change the built-in Array')
  expect([await items(B), 'polluted' in Array]).toEqual([[[]], false])
})

test('a timer gives the equal tasks of several records and calls different idempotency keys', async () => {
  const { store, taskKeys, run } = open()
  const start = script((self) => self.task('work', []))
  const all = script((self) => [
    self.task('work', []),
    [B, B, C].map((key) => self.call(key).run(start)),
  ])
  await run(A, (self) => self.schedule('go', 0, 'run', all))
  await store.advance(0)
  expect(new Set(taskKeys).size).toBe(4)
})

test('without allowCall, a user cannot call records, not even through a timer or task', async () => {
  const { store, items } = open()
  const ada = store.as('ada').key(A)
  const direct = ada.run(script((self) => caught(() => self.call(B).items())))
  await expect(direct).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  const later = script((self) => self.schedule('later', 0, 'addTo', null, B))
  const indirect = [
    later,
    script((self) => self.schedule('first', 0, 'run', later)),
    script((self) => self.task('work', [B], { done: 'addTo' })),
  ]
  for (const id of indirect) {
    await ada.run(id)
    await expect(store.advance(0)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  }
  for (const id of indirect)
    await store
      .key(A)
      .run(id)
      .then(() => store.advance(0))
  expect(await items(B)).toEqual([['host', 'host', 'host']])
})

test('a timer that has a user needs allowCall, also if an import has stored it', async () => {
  const { store } = open()
  const later = { at: 0, name: 'addTo', args: { length: 2, 0: null, 1: B }, user: 'ada' }
  await storeAdmin(store).putRecord({ key: A, state: blank, timers: { later } } as never)
  await expect(store.advance(0)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('allowCall decides each call of a user at every depth, and only true allows', async () => {
  const asked: RecordCall[] = []
  const { store, items } = open({
    allowCall: (call) => (asked.push(call), call.key === '{t}/truthy' ? (1 as never) : true),
  })
  const ada = store.as('ada').key(A)
  await ada.run(script((self) => self.call(B).addTo(null, C)))
  await store.key(A).addTo(null, C)
  expect(asked).toEqual([
    { user: 'ada', from: A, key: B, name: 'addTo' },
    { user: 'ada', from: B, key: C, name: 'add' },
  ])
  expect(await items(C)).toEqual([['ada', 'host']])
  await expect(ada.addTo(null, '{t}/truthy')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await ada.run(
    script((self) =>
      self.call(B).run(script((inner) => inner.schedule('later', 0, 'addTo', null, '{t}/truthy'))),
    ),
  )
  await expect(store.advance(0)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('defineStore refuses an allowCall that is asynchronous or has no records', () => {
  expect(() => boxesWith({ allowCall: (async () => true) as never })).toThrow('synchronous')
  const shared = { name: 'shared', initial: {}, commands: {}, allowCall: () => true }
  expect(() => defineStore(shared)).toThrow('allowCall needs perKey')
})
