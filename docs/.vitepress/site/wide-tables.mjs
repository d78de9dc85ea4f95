// Marks the tables whose columns do not fit side by side on a phone. There, `site.css` shows each
// row as a block, with the column's heading before each cell.

/** The text column of a screen of 360 px. */
const COLUMN_PX = 312
/** Estimates that are too high for most text, and for code with its background. */
const CHARACTER_PX = 8
const CELL_PADDING_PX = 32
/** Sentences are hard to read in a narrower column. */
const LINE_CHARACTERS_MIN = 16

/**
 * The markdown-it plugin.
 * @param {import('vitepress').MarkdownRenderer} markdown
 */
export function wideTables(markdown) {
  markdown.core.ruler.push('wide-tables', ({ tokens }) => {
    for (const [start, head] of tokens.entries()) {
      if (head.type !== 'thead_open') continue
      const end = tokens.findIndex(({ type }, at) => at > start && type === 'table_close')
      const cells = tokens.slice(start, end).flatMap((token, at) => {
        if (token.type !== 'th_open' && token.type !== 'td_open') return []
        const parts = tokens[start + at + 1]?.children ?? []
        const shown = parts.filter(({ type }) => type !== 'html_inline')
        return [{ token, text: shown.map(({ content }) => content).join('') }]
      })
      const headings = cells.filter(({ token }) => token.type === 'th_open')
      const columns = headings.map((_, column) =>
        cells.filter((_cell, at) => at % headings.length === column),
      )
      if (columns.reduce((sum, column) => sum + widthOf(column), 0) <= COLUMN_PX) continue
      // VitePress drops the attributes of the table itself.
      head.attrJoin('class', 'wide')
      for (const [heading, ...rest] of columns)
        if (heading?.text) for (const { token } of rest) token.attrSet('data-label', heading.text)
    }
  })
}

/**
 * The least width at which a column is readable, in pixels.
 * @param {{ text: string }[]} cells
 */
function widthOf(cells) {
  const lengths = cells.flatMap(({ text }) => [
    Math.min(text.length, LINE_CHARACTERS_MIN),
    ...text.split(' ').map((word) => word.length),
  ])
  return Math.max(...lengths) * CHARACTER_PX + CELL_PADDING_PX
}
