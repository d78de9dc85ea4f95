// Shows the stored `summary` below each search result. VitePress's dialog has no slot for it, and
// its own excerpts load and mount the page of every result.
import type { Plugin } from 'vitepress'

const EXCERPT = '<div v-if="showDetailedList"'
const SUMMARY = '<p v-if="p.summary" class="search-summary">{{ p.summary }}</p>'

/** Adds one element to the template of the search dialog. */
export const searchSummaries: Plugin = {
  name: 'search-summaries',
  enforce: 'pre',
  transform(source, id) {
    if (!id.endsWith('/VPLocalSearchBox.vue')) return undefined
    if (!source.includes(EXCERPT)) throw new Error(`${id} must contain ${EXCERPT}`)
    return source.replace(EXCERPT, SUMMARY + EXCERPT)
  },
}
