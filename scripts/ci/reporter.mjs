// A Vitest reporter that adds each test file to the record of `.ci/run` as it ends, so that an interrupted run can be resumed.
import { relative } from 'node:path'
import { root } from '../setup.mjs'
import { addResults } from './run-record.mjs'

const directory = String(process.env.TEST_RESULTS)
const group = String(process.env.TEST_GROUP)

export default class RecordReporter {
  /** @type {import('vitest/node').Vitest | undefined} */
  #vitest

  /** @param {import('vitest/node').Vitest} vitest */
  onInit(vitest) {
    this.#vitest = vitest
  }

  /** @param {import('vitest/node').TestModule} file */
  onTestModuleEnd(file) {
    this.#noteUnhandledErrors()
    if (!['passed', 'failed', 'skipped'].includes(file.state())) return
    const count = (/** @type {'passed' | 'failed'} */ state) =>
      [...file.children.allTests(state)].length
    const failed = Math.max(count('failed'), Number(file.state() === 'failed'))
    addResults(directory, [
      { group, name: relative(root, file.moduleId), passed: count('passed'), failed },
    ])
  }

  onTestRunEnd() {
    this.#noteUnhandledErrors()
  }

  /** Files share their worker, so such an error can come from any of them. */
  #noteUnhandledErrors() {
    if (this.#vitest?.state.getUnhandledErrors().length)
      addResults(directory, [{ group, name: '*', passed: 0, failed: 1 }])
  }
}
