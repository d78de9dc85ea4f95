// Turns the text of pages and queries into the terms that the search compares.

/**
 * The terms of a section's `field`, or of a query if there is no `field`.
 *
 * A title or a query that is only a name, such as "get" or "kv.get", also has the term `=get`.
 * The ranking favours symbols that match this term, so "get" finds the method first and
 * "get notified of changes" does not. A capitalised name also has the term `^name`, which only types match.
 *
 * The browser receives this function as text, so the function must use nothing outside itself.
 */
export function termsOf(text: string, field?: string): string[] {
  const stopWords = `a about after an and any are as at be but by can could did do does for from
    happen happens has have how i if in into is it its me my need of on or other our s should so some
    something t that the their them there this to very want was we what when where which who why will
    with would you your`.split(/\s+/)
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
  if (/^[A-Z][a-z\d]+$/.test(text.trim()) && (field ?? 'title') === 'title')
    terms.push(`^${words[0]}`)
  // The words of a camel-case name let "election timeout" find `electionTimeoutMs`.
  if (field !== undefined) {
    const parts = (text.match(/\w*[a-z]\d*[A-Z]\w*/g) ?? []).flatMap((name) =>
      name.split(/(?<=[a-z\d])(?=[A-Z])/).map((part) => part.toLowerCase()),
    )
    return [...terms, ...parts.filter((part) => !stopWords.includes(part)).map(stemOf)]
  }
  // "hash ring" may mean `hashRing`.
  if (words.length > 1) terms.push(`=${words.join('')}`)
  return [...new Set(terms)]
}
