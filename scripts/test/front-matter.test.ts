// The site's search finds a page of the manual by the description and keywords in its front matter.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import { documents } from '../docs/readme-code.mjs'

function isDescribed(page: string): boolean {
  const text = readFileSync(join(import.meta.dirname, '../..', page), 'utf8')
  const frontMatter = /^---\n(.*?)\n---\n/s.exec(text)?.[1] ?? '{}'
  const { description, keywords } = parse(frontMatter) as Record<string, unknown>
  const isSentence = typeof description === 'string' && /^(?!.*\. ).+\.$/.test(description)
  return isSentence && Array.isArray(keywords) && keywords.length >= 3
}

it('every page of the manual has a description of one sentence and at least three keywords', () => {
  const pages = documents().filter((file) => /^docs[\\/](?!adr[\\/])/.test(file))
  expect(pages.length).toBeGreaterThan(50)
  expect(pages.filter((page) => !isDescribed(page))).toEqual([])
})
