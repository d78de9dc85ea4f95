// The thread of `watchdog.ts`. Its code is a string, so that bundlers neither lose nor transform it.
//
// It counts its own punctual ticks instead of elapsed time, so a pause of the process does not count. A breakpoint does not
// pause this thread. While a debugger can attach, each tick therefore asks the inspector whether the main thread is paused.

/** The positions of the integers that both threads share. */
export const SLOTS = {
  run: 0,
  limitMs: 1,
  beacon: 2,
  labelBytes: 3,
  isDebugged: 4,
  stopped: 5,
} as const
/** The values of the slot `run` besides the number of a running function. */
export const IDLE = 0
export const STOPPING = -1

export const THREAD_SOURCE: string = `
const load = (name) => process.getBuiltinModule(name)
const { parentPort, workerData: { slots, label, stops, SLOTS, STOPPING } } = load('worker_threads')
const TICK_MS = 100, FIRST_NOTICE_MS = 200, NOTICE_TICKS = 3, END_NOTICES = 3
const beacons = new Map()
let current, endings = [], tickedAt = 0, isProbing = false

parentPort.on('message', ({ id, source, data }) => {
  if (source === undefined) return void beacons.delete(id)
  // Unlike eval, vm works under --disallow-code-generation-from-strings. A broken beacon must not end the time limits.
  try {
    beacons.set(id, load('vm').runInThisContext(source)(data))
  } catch {}
})

function announce(run, state) {
  try {
    beacons.get(run.beacon)?.(JSON.stringify({ label: run.label, ms: run.ms, state }))
  } catch {}
}

function inspect(method, done) {
  const session = new (load('inspector').Session)()
  let isPaused = false
  session.connectToMainThread()
  session.on('Debugger.paused', () => (isPaused = true))
  session.post(method, () => {
    session.disconnect()
    done?.(isPaused)
  })
}

function end(state) {
  if (current?.ticks > 0 || state === 'stopped') endings.push({ run: current, state, left: END_NOTICES })
  current = undefined
}

function charge(run) {
  run.chargedMs += TICK_MS
  if (run.limitMs === 0 || run.chargedMs < run.limitMs) return
  if (Atomics.compareExchange(slots, SLOTS.run, run.number, STOPPING) !== run.number) return
  stops.postMessage(0)
  inspect('Runtime.terminateExecution')
  run.isStopped = true
}

function watch(run, isPunctual) {
  run.ms += TICK_MS
  if (run.ms >= FIRST_NOTICE_MS && run.ticks++ % NOTICE_TICKS === 0) announce(run, 'running')
  if (!isPunctual || run.limitMs === 0 || run.isStopped) return
  if (!run.isDebugged) return charge(run)
  if (isProbing) return
  isProbing = true
  inspect('Debugger.enable', (isPaused) => {
    isProbing = false
    if (!isPaused) charge(run)
  })
}

setInterval(() => {
  const now = performance.now(), number = Atomics.load(slots, SLOTS.run)
  // A native call delays a stop, and its host stays blocked until then.
  if (current !== undefined && (number === current.number || number === STOPPING))
    watch(current, now - tickedAt < 2 * TICK_MS)
  else {
    end(current?.isStopped || current?.number === slots[SLOTS.stopped] ? 'stopped' : 'returned')
    // If the function ends during these reads, the next tick discards them.
    if (number > 0) current = {
      number, ms: 0, chargedMs: 0, ticks: 0,
      limitMs: slots[SLOTS.limitMs], beacon: slots[SLOTS.beacon], isDebugged: slots[SLOTS.isDebugged] === 1,
      label: new TextDecoder().decode(label.slice(0, slots[SLOTS.labelBytes])),
    }
  }
  tickedAt = now
  for (const { run, state } of endings) announce(run, state)
  endings = endings.filter((ending) => --ending.left > 0)
}, TICK_MS)
`
