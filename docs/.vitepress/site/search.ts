// One search for the manual and the reference. To keep the index small, a symbol or member
// contributes only its name and first sentence.
import type { DefaultTheme } from 'vitepress'
import type { ApiSymbol, Entry } from '../api/catalog.mjs'
import { termsOf } from './search-terms.js'

interface Section {
  anchor: string
  titles: string[]
  text: string
}

/** The options of VitePress's local search. */
export function searchOptions(symbols: readonly ApiSymbol[]): DefaultTheme.LocalSearchOptions {
  const byUrl = new Map(symbols.map((symbol) => [symbol.url, symbol]))
  return {
    detailedView: false,
    _render: (source, env, markdown) =>
      env.relativePath.startsWith('generated/api/') ? '' : markdown.render(source, env),
    miniSearch: {
      _splitIntoSections(file) {
        const url = /\/generated(\/api\/.*)\.md$/.exec(file.replaceAll('\\', '/'))?.[1]
        const symbol = byUrl.get(url ?? '')
        // For `undefined`, which its types omit, VitePress splits the page at its headings.
        return (symbol && sectionsOf(symbol)) as Section[]
      },
      options: { tokenize: termsOf },
      searchOptions: {
        boostDocument: weightOf,
        // With one letter changed, a short word is usually another word: "lock" and "look".
        fuzzy: (term) => term.length > 4 && !term.startsWith('=') && 0.2,
      },
    },
  }
}

function sectionsOf(symbol: ApiSymbol): Section[] {
  const section = ({ name, url, summary, status }: Entry, ...owner: string[]): Section => ({
    anchor: url.split('#')[1] ?? '',
    titles: [symbol.entryPoint + (status === undefined ? '' : ` (${status})`), ...owner, name],
    // The words of the name let "hash ring" find `hashRing`.
    text: `${name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ')} ${summary}`,
  })
  // Of plain data, only options are worth a result per field.
  const isOptions = /(?:Options|Limits)$/.test(symbol.name)
  const hasMethods = symbol.members.some(({ isCallable }) => isCallable)
  const members = (isOptions || hasMethods ? symbol.members : []).filter(
    ({ isInherited, url }) =>
      url.startsWith(`${symbol.url}#`) && (!isInherited || symbol.entryPoint === 'quorate'),
  )
  return [section(symbol), ...members.map((member) => section(member, symbol.name))]
}

/** The browser receives this function as text, so the function must use nothing outside itself. */
function weightOf(id: string, term: string, fields: Record<string, unknown> = {}): number {
  if (id.startsWith('/adr/')) return 0.4
  if (id.startsWith('/internals/')) return 0.8
  if (!id.startsWith('/api/')) return 1.5
  const isExact = term.startsWith('=')
  // A search for the full name must still find a deprecated symbol.
  if (/\((?:deprecated|internal)\)/.test(String(fields['titles'])))
    return isExact && !id.includes('#') ? 0.4 : 0.05
  const isForApplications = id.startsWith('/api/quorate/') || id.includes('/KvTransaction#')
  const isForTests = /^\/api\/(?:conformance|sim|linearizability)\//.test(id)
  const audience = isForApplications ? 1.5 : isForTests ? 0.5 : 1
  if (!isExact) return 0.4 * audience
  if (id.startsWith('/api/quorate/types/Kv#')) return 2.5
  // Many types have a member of the same name, and together they would hide the guide.
  if (id.includes('#')) return 0.2 * audience
  return (id.includes('/types/') ? 1.2 : 2) * audience
}
