// The lines of code that the lessons show are in the sources.
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { LESSONS } from '../src/lessons/catalog.ts'
import rules from '../src/lessons/rules.json' with { type: 'json' }

describe.each(LESSONS)('$en.title', ({ en: lesson }) => {
  it('shows lines that are in the sources; where these change, src/lessons has to follow', () => {
    const rule = rules[lesson.name]
    const quoted = [...lesson.steps.map(({ code }) => code), { file: rule.file, text: rule.find }]
    const missing = quoted.filter(({ file, text }) => {
      const source = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
      return !source.includes(text)
    })
    expect(missing).toEqual([])
  })
})
