// Turns changesets into a section of the root CHANGELOG.md, which all packages share.

/**
 * The changelog with a section for `version` above the earlier releases, one list item per changeset.
 * Without changesets it is unchanged.
 * @param {string} changelog
 * @param {string} version
 * @param {readonly string[]} changesets the contents of their files
 * @returns {string}
 */
export function withRelease(changelog, version, changesets) {
  const items = changesets
    .map((text) =>
      text
        .replaceAll('\r\n', '\n')
        .replace(/^---$.*?^---$/ms, '')
        .trim(),
    )
    .filter((body) => body !== '')
    .map((body) => (body.startsWith('- ') ? body : `- ${body.replaceAll(/\n(?=.)/g, '\n  ')}`))
  if (items.length === 0) return changelog
  const [introduction, ...releases] = changelog.split(/^(?=## )/m)
  return [introduction, `## ${version}\n\n${items.join('\n')}\n\n`, ...releases].join('')
}
