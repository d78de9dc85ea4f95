// Makes a test fail if any assertion of the storage fails. The journal reports a failed assertion as `STORAGE_FAILED`, or
// not at all once it has stopped, and a test that injects faults expects that code.
import { AssertionError } from '@quorate/core'

/** Reports each `AssertionError` as it is constructed, whoever catches it. Returns a function that ends this. */
export function watchAssertions(report: (error: Error) => void): () => void {
  const base = Object.getPrototypeOf(AssertionError) as object
  class Reported extends Error {
    constructor(message: string) {
      super(message)
      report(this)
    }
  }
  Object.setPrototypeOf(AssertionError, Reported)
  return () => void Object.setPrototypeOf(AssertionError, base)
}

/** For `beforeEach`, which calls the result after the test: it throws the first assertion that has failed. */
export function forbidAssertions(): () => void {
  const errors: Error[] = []
  const unwatch = watchAssertions((error) => errors.push(error))
  return () => {
    unwatch()
    if (errors[0] !== undefined) throw errors[0]
  }
}
