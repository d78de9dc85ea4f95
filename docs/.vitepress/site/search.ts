// One search for the manual and the reference. To keep the index small, a symbol or member
// contributes only its name and first sentence. A page of the manual is also found by the
// `description` and `keywords` of its front matter.
import type { DefaultTheme } from 'vitepress'
import type { ApiSymbol, Entry } from '../api/catalog.mjs'
import { base } from './base.mjs'
import { termsOf } from './search-terms.js'

interface Section {
  anchor: string
  titles: string[]
  text: string
}

/** A section as VitePress adds it to the index. `titles` has the headings above it. */
interface Indexed extends Record<string, unknown> {
  id: string
  titles: string[]
}

/** How much a match counts in each field of the index. */
const FIELD_WEIGHTS = { title: 4, titles: 1, text: 2, description: 3, keywords: 12 }

/** The options of VitePress's local search. */
export function searchOptions(symbols: readonly ApiSymbol[]): DefaultTheme.LocalSearchOptions {
  const byUrl = new Map(symbols.map((symbol) => [symbol.url, symbol]))
  const frontMatters = new Map<string, Record<string, unknown> | undefined>()
  const options = {
    fields: Object.keys(FIELD_WEIGHTS),
    storeFields: ['title', 'titles', 'summary'],
    tokenize: termsOf,
    // Only the build calls this. The front matter counts for a page's first section alone, so that
    // the sections of one page do not fill the results.
    extractField(section: Indexed, field: string): string {
      const id = section.id.slice(base.length - 1)
      const frontMatter = frontMatters.get(id.replace(/#.*/, ''))
      if (field === 'summary') return summaryOf({ ...section, id }, frontMatter) as string
      const page = section.titles.length === 0 ? frontMatter : undefined
      return (section[field] ?? page?.[field] ?? '') as string
    },
  }
  return {
    detailedView: false,
    _render(source, env, markdown) {
      // The changelog describes earlier releases, so it must not outrank the guides.
      if (/^generated\/(?:api\/|changelog)/.test(env.relativePath)) return ''
      const html = markdown.render(source, env)
      const url = `/${env.relativePath.replaceAll(/^generated\/|(?:\bindex)?\.md$/g, '')}`
      frontMatters.set(url, env.frontmatter)
      return html
    },
    miniSearch: {
      _splitIntoSections(file) {
        const url = /\/generated(\/api\/.*)\.md$/.exec(file.replaceAll('\\', '/'))?.[1]
        const symbol = byUrl.get(url ?? '')
        // For `undefined`, which its types omit, VitePress splits the page at its headings.
        return (symbol && sectionsOf(symbol)) as Section[]
      },
      options,
      searchOptions: {
        boost: FIELD_WEIGHTS,
        boostTerm: (term, index) => {
          // Nearly every page is about these stems, so they say little about which page is meant.
          if (/^(?:quorat|stor|cluster|host|nod|server|key|data)$/.test(term)) return 0.4
          // Several words that together begin a name are unlikely to do so by chance.
          return index > 1 && term.startsWith('=') ? 3 : 1
        },
        prefix: (term) => !term.startsWith('^'),
        boostDocument: withoutBase(weightOf),
        // With one letter changed, a short word is usually another word: "lock" and "look".
        fuzzy: (term) => term.length > 4 && !/^[=^]/.test(term) && 0.2,
      },
    },
  }
}

/**
 * What a result shows below its title: the page's description, or the symbol's first sentence. To keep
 * the index small, a member has a summary only if it is an option or belongs to `quorate`.
 */
function summaryOf({ id, text }: Indexed, frontMatter: Record<string, unknown> = {}): unknown {
  if (!id.startsWith('/api/')) return frontMatter['description']
  return /^[^#]*$|Options#|^\/api\/quorate\//.test(id) ? text : undefined
}

function sectionsOf(symbol: ApiSymbol): Section[] {
  const section = ({ name, url, summary, isInternal }: Entry, ...owner: string[]): Section => ({
    anchor: url.split('#')[1] ?? '',
    titles: [symbol.entryPoint + (isInternal ? ' (internal)' : ''), ...owner, name],
    text: summary,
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

/** The ID of a section begins with the site's path. VitePress sends `toString()` of the result to the browser. */
function withoutBase(weigh: typeof weightOf): typeof weightOf {
  const start = base.length - 1
  const wrapped: typeof weightOf = (id, ...rest) => weigh(id.slice(start), ...rest)
  wrapped.toString = () => `(id, ...rest) => (${weigh.toString()})(id.slice(${start}), ...rest)`
  return wrapped
}

/** The browser receives this function as text, so the function must use nothing outside itself. */
function weightOf(id: string, term: string, fields: Record<string, unknown> = {}): number {
  if (term.startsWith('^')) return /^\/api\/.*\/types\/\w+$/.test(id) ? 4 : 0
  if (id.startsWith('/adr/')) return 0.4
  if (id.startsWith('/internals/')) return 0.8
  if (id.startsWith('/packages/')) return 1
  if (!id.startsWith('/api/')) return 1.5
  const isExact = term.startsWith('=')
  // A search for the full name must still find an internal symbol.
  if (String(fields['titles']).includes('(internal)'))
    return isExact && !id.includes('#') ? 0.4 : 0.05
  const isForApplications = id.startsWith('/api/quorate/') || id.includes('/KvTransaction#')
  const isForTests = /^\/api\/(?:conformance|sim|linearizability)\//.test(id)
  const audience = isForApplications ? 1.5 : isForTests ? 0.5 : 1
  if (!isExact) return 0.4 * audience
  if (id.startsWith('/api/quorate/types/Kv#')) return 2.5
  if (/Options#/.test(id) && /[A-Z]/.test(String(fields['title']))) return 0.8 * audience
  // Many types have a member of the same name, and together they would hide the guide.
  if (id.includes('#')) return 0.2 * audience
  return (id.includes('/types/') ? 1.2 : 2) * audience
}
