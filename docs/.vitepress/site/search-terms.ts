// Turns the text of pages and queries into the terms that the search compares.

/**
 * The terms of a section's `field`, or of a query if there is no `field`.
 *
 * A title or a query that is only a name, such as "get" or "kv.get", also has the term `=get`.
 * The ranking favours symbols that match this term, so "get" finds the method first and
 * "get notified of changes" does not.
 *
 * The browser receives this function as text, so the function must use nothing outside itself.
 */
export function termsOf(text: string, field?: string): string[] {
  const stopWords = `a an and are as at be by can could do does for from has have how i if in into
    is it its me my of on or our s should that the their there this to was we what when where which
    who why will with would you your`.split(/\s+/)
  // The manual has one word for each thing. Readers may know the thing by one of the others.
  const synonyms = {
    host: 'node server',
    shard: 'partition',
    watch: 'notify notification subscribe',
    lock: 'mutex',
    tls: 'ssl encrypt',
    limit: 'maximum max',
    ttl: 'expire expiration lifetime',
    blob: 'file upload',
    transaction: 'atomic atomically',
  }
  const stemOf = (word: string): string =>
    word
      .replace(/(?<=..)ie[sd]$/, 'y')
      .replace(/(?<=..[^su])s$/, '')
      .replace(/(?<=.{5})(?:ship|ment|(?<=t)ion)$/, '')
      .replace(/(?<=...)(?<=[aeiouy].*)(?:ing|(?<!e)ed)$/, '')
      .replace(/(?<=..)([gmnpt])\1$/, '$1')
      .replace(/(?<=...)[ey]$/, '')

  const words = text.toLowerCase().match(/[\p{L}\d]+/gu) ?? []
  const terms = words.filter((word) => !stopWords.includes(word)).map(stemOf)
  const isName = words.length === 1 || /^\w+(?:\.\w+)+(?:\(\))?$/.test(text.trim())
  if (isName && (field ?? 'title') === 'title') terms.push(`=${words.at(-1)}`)
  if (field !== undefined) return terms
  // "hash ring" may mean `hashRing`.
  if (words.length > 1) terms.push(`=${words.join('')}`)
  for (const [word, others] of Object.entries(synonyms))
    if (others.split(' ').some((other) => terms.includes(stemOf(other)))) terms.push(stemOf(word))
  return [...new Set(terms)]
}
