// What packages export is in their reports, so that no change to it goes by unseen.
import { existsSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { apiReports, reportFile } from '../checks/api-report.mjs'

it.each([...apiReports()])('the report of %s is what it exports', (folder, text) => {
  const file = reportFile(folder)
  const written = existsSync(file) ? readFileSync(file, 'utf8') : ''
  expect(written, 'after a change that is meant, run `npm run api-report`').toBe(text)
})
