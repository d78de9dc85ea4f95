// The terms that the site's search takes from the name of a symbol, and from a query for it.
import { expect, it } from 'vitest'
import { termsOf } from '../../docs/.vitepress/site/search-terms.ts'

it.each(['title', 'text'])('a camel-case name in a %s matches each of its words', (field) => {
  const words = [termsOf('election')[0], termsOf('timeouts')[0]]
  expect(termsOf('electionTimeoutMs', field)).toEqual(expect.arrayContaining(words))
})

it('a word of a camel-case name may end in a digit', () => {
  expect(termsOf('md5Ketama', 'title')).toEqual(expect.arrayContaining(['md5', 'ketama']))
})

it('a query for a camel-case name does not match its single words', () => {
  expect(termsOf('hashRing')).not.toContain('hash')
})
