// Stops synchronous code after a time. The timeout of Node's `vm` also stops the outside functions that a script calls.

interface Vm {
  createContext(globals: object): object
  Script: new (code: string) => { runInContext(context: object, options: object): unknown }
}

const globals: { work?: (() => void) | undefined } = {}
let script: InstanceType<Vm['Script']> | false | undefined

function compile(): NonNullable<typeof script> {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as { getBuiltinModule(name: string): unknown }
    const vm = node.getBuiltinModule('vm') as Vm
    vm.createContext(globals)
    return new vm.Script('work()')
  } catch {
    return false
  }
}

/** `Clock.runWithin` of the system clock. On a platform without `vm`, `work` runs without a limit. */
export function runWithin(limitMs: number, work: () => void): boolean {
  let thrown: [unknown] | undefined
  // `work` may itself throw the timeout of another script, which must not be taken for a stop.
  globals.work = () => {
    try {
      work()
    } catch (error) {
      thrown = [error]
    }
  }
  try {
    script ??= compile()
    if (script !== false) script.runInContext(globals, { timeout: Math.ceil(limitMs) })
    else globals.work()
  } catch (error) {
    if ((error as { code?: string }).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return false
    throw error
  } finally {
    globals.work = undefined
  }
  if (thrown !== undefined) throw thrown[0]
  return true
}
