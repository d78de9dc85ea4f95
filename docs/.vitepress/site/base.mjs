// The path at which the site is served. The default is not the root, so that every build and check
// proves that the site works below a path, as on GitHub Pages.

const path = process.env['QUORATE_DOCS_BASE'] ?? '/quorate/'
if (!/^(?:\/[\w.-]+)*\/?$/.test(path))
  throw new Error(`QUORATE_DOCS_BASE must be a URL path such as / or /quorate/, got "${path}"`)

/** The site's path, with a leading and a trailing slash. */
export const base = path.replace(/\/?$/, '/')

/**
 * The URL path of a page that is given from the site's root, such as `/api/`.
 * @param {string} page
 * @returns {string}
 */
export function withBase(page) {
  return base + page.slice(1)
}
