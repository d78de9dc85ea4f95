// Registers checks as tests, and reports those that do not apply as skipped in the way of each test runner.
import type { ConformanceOptions } from './test-runner.ts'

/** Why a check was skipped; `undefined` if it was not. */
type SkipReason = string | undefined

/** The first argument of a test in vitest and `node:test`, and `this` in mocha. */
interface TestContext {
  skip?(reason: string): void
  readonly test?: { title: string }
}

declare const console: { warn(message: string): void }

/** The reason to skip a check that needs a capability. */
export function unsupported<Name extends string>(
  needs: Name | undefined,
  supports: { readonly [name in Name]?: boolean | undefined },
): SkipReason {
  return needs === undefined || supports[needs] ? undefined : `needs supports.${needs}`
}

/**
 * Registers one check.
 *
 * @param run - calls `skip` if it finds that the check does not apply
 * @param known - the reason to skip it, if that is known without running it
 */
export function registerCheck(
  { test, skip }: ConformanceOptions,
  name: string,
  run: (skip: (reason: string) => void) => void | Promise<void>,
  known?: SkipReason,
): void {
  const declared = known ?? skip?.[name]
  // It must declare no parameter: mocha and jest would wait for a callback, and vitest would look for fixtures.
  function body(this: TestContext | undefined): void | Promise<void> {
    const context = arguments[0] as TestContext | undefined
    let reason = declared
    const report = (): void => {
      if (reason !== undefined) reportSkip(name, reason, context, this)
    }
    const running = reason === undefined ? run((found) => void (reason = found)) : undefined
    return running === undefined ? report() : running.then(report)
  }
  const runner = test as { readonly it: { skip?(name: string, body: () => unknown): unknown } }
  if (declared === undefined) test.it(name, body)
  else if (runner.it.skip === undefined) test.it(skippedTitle(name, declared), body)
  else runner.it.skip(skippedTitle(name, declared), body)
}

function reportSkip(
  name: string,
  reason: string,
  context?: TestContext,
  mocha?: TestContext,
): void {
  if (context?.skip !== undefined) return context.skip(reason)
  if (mocha?.skip !== undefined) {
    if (mocha.test !== undefined) mocha.test.title = skippedTitle(name, reason)
    return mocha.skip(reason)
  }
  console.warn(
    `This test runner cannot skip a running test, and counts a skipped check as passed. Add it to the suite's options: skip: ${JSON.stringify({ [name]: reason })}`,
  )
}

function skippedTitle(name: string, reason: string): string {
  return `${name} (skipped: ${reason})`
}
