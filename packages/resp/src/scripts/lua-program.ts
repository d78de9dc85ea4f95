// The program of a Lua thread, and its messages. It is text, so that bundlers need no second entry point.

/** A value of the engine, with strings of one character per byte in place of buffers. */
export type LuaValue =
  | null
  | number
  | bigint
  | string
  | LuaValue[]
  | { readonly ok: string }
  | { readonly err: string; readonly code?: string }

/** A script to run. */
export interface LuaJob {
  /** Each user has an instance of the engine, since scripts can change some of its state. */
  readonly user: string | undefined
  readonly source: string
  readonly keys: readonly string[]
  readonly args: readonly string[]
}

/** From the thread: a command whose reply it waits for, or a result. The first result only says that it is ready. */
export type LuaMessage = { readonly call: readonly string[] } | { readonly result: LuaValue }

/** An exception, such as running out of the engine's fixed memory or stack, ends the thread: its state cannot be trusted then. */
export const luaProgram: string = `
const { parentPort, receiveMessageOnPort, workerData } = require('node:worker_threads')
const { enginePath, library, replied } = workerData
const BYTES_MAX = 4194304
const ENGINES_MAX = 4
const STACK_BYTES = 524288
// In the C struct of a table.
const READ_ONLY_OFFSET = 8
// Longer than any stack frame, so that an overflow cannot skip it.
const GUARD = Buffer.alloc(32768, 0xa5)
console.error = () => {}

function convert(value, leaf) {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return leaf(value)
  if (Array.isArray(value)) return value.map((item) => convert(item, leaf))
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, convert(item, leaf)]))
}
const toText = (value) => (Buffer.isBuffer(value) ? value.toString('latin1') : value)
const toBytes = (value) => (typeof value === 'string' ? Buffer.from(value, 'latin1') : value)

function call(args) {
  if (args.reduce((sum, { length }) => sum + length, 0) > BYTES_MAX) {
    throw new Error('ERR the arguments of a command have at most ' + BYTES_MAX + ' bytes together')
  }
  Atomics.store(replied, 0, 0)
  parentPort.postMessage({ call: args.map(toText) })
  while (Atomics.load(replied, 0) === 0) Atomics.wait(replied, 0, 0)
  return convert(receiveMessageOnPort(parentPort).message, toBytes)
}

// The engine's own C stack has 64 KiB and overflows into its static data without an error. Scripts run on a stack in
// its heap instead, which fits the nesting that Redis allows and ends in a guard.
function withGuardedStack(engine, { memory, alloc, _emscripten_stack_restore: setStackPointer }) {
  const bottom = alloc(STACK_BYTES)
  const guard = new Uint8Array(memory.buffer, bottom, GUARD.length)
  guard.set(GUARD)
  return (source, keys, args) => {
    setStackPointer((bottom + STACK_BYTES) & ~15)
    try {
      return engine.evalWithArgs(source, keys, args)
    } finally {
      if (!GUARD.equals(guard)) throw new RangeError('Maximum call stack size exceeded')
    }
  }
}

// The libraries are read-only before any Lua code runs. Only changing them in place reaches every caller, such as
// text:format() and loaded code, so their flag is cleared meanwhile.
function installLibrary(engine, { memory }) {
  const flags = library.tables.map((name) => {
    const address = Number(String(engine.eval('return tostring(' + name + ')')).split(' ')[1])
    return new Uint8Array(memory.buffer, address + READ_ONLY_OFFSET, 1)
  })
  if (flags.some(([flag]) => flag !== 1)) throw new Error('unsupported layout of Lua tables')
  for (const flag of flags) flag[0] = 0
  const problem = engine.eval(library.source)
  if (problem !== null) throw new Error(String(problem.err))
  for (const flag of flags) flag[0] = 1
}

// The package does not expose its instance. This thread creates no others, and one at a time.
let instance
const { instantiate } = WebAssembly
WebAssembly.instantiate = async (...args) => {
  const created = await instantiate(...args)
  instance = created.instance
  return created
}

async function createEngine() {
  const module = await require(enginePath).load({
    profile: 'redis-7.0',
    // pcall can catch the end of the fuel, so the server's timer is the limit.
    limits: { maxFuel: 2 ** 31 - 1, maxReplyBytes: BYTES_MAX },
    redisProps: {
      REDIS_VERSION: { value: '7.0.15' },
      REDIS_VERSION_NUM: { value: 0x07000f },
      replicate_commands: { returns: true },
    },
  })
  const engine = module.create({ redisCall: call, redisPcall: call, log() {} })
  installLibrary(engine, instance.exports)
  // Otherwise all threads and hosts would draw the same numbers.
  engine.eval('math.randomseed(' + require('node:crypto').randomInt(2 ** 31) + ')')
  return withGuardedStack(engine, instance.exports)
}

createEngine().then((first) => {
  const engines = new Map([[undefined, first]])
  parentPort.on('message', async ({ user, source, keys, args }) => {
    const engine = engines.get(user) ?? (await createEngine())
    engines.delete(user)
    if (engines.set(user, engine).size > ENGINES_MAX) engines.delete(engines.keys().next().value)
    const result = engine(toBytes(source), keys.map(toBytes), args.map(toBytes))
    parentPort.postMessage({ result: convert(result, toText) })
  })
  parentPort.postMessage({ result: null })
})
`
