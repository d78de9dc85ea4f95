// The documents of the lab: one for the lab itself, and one for each lesson in each language.
import { readFileSync } from 'node:fs'

/** Stands where a link to the documentation belongs. */
export const HOME = '<!-- home -->'

/** @typedef {{ name: string, short: string, title: string, description: string }} Lesson */
/**
 * A language, and how its pages are called.
 * @typedef {{ lang: string, suffix: string, lab: string, script: string, other: string, name: string, lessons: Lesson[] }} Language
 */

const read = (/** @type {string} */ name) =>
  readFileSync(new URL(`src/page/${name}`, import.meta.url), 'utf8')

/**
 * Links to all lessons but one.
 * @param {Language} language
 * @param {string} [besides]
 */
function linksTo({ lessons, suffix }, besides) {
  return lessons
    .filter(({ name }) => name !== besides)
    .map(({ name, short }) => `<a href="${name}${suffix}.html">${short}</a>`)
    .join(' ')
}

/**
 * The names and texts of all documents.
 * @returns {[name: string, text: string][]}
 */
export function pages() {
  const head = read('head.html')
  const template = read('lesson.html')
  /** @type {Record<string, Language>} */
  const languages = JSON.parse(read('lessons.json'))
  const english = /** @type {Language} */ (languages['en'])
  const chinese = ' <a href="raft.zh.html" lang="zh-Hans">中文</a>'
  const lessons = Object.values(languages).flatMap((language) => {
    const { lang, suffix, lab, script } = language
    const other = /** @type {Language} */ (languages[language.other])
    return language.lessons.map((lesson) => {
      /** @type {Record<string, string>} */
      const texts = {
        ...lesson,
        lab,
        script,
        lessons: linksTo(language, lesson.name),
        other: `${lesson.name}${other.suffix}.html`,
        otherLang: other.lang,
        otherName: other.name,
      }
      const text = template.replaceAll(/\{(\w+)\}/g, (_, name) => String(texts[name]))
      const page = head.replace('lang="en"', `lang="${lang}"`) + text
      return /** @type {[string, string]} */ ([`${lesson.name}${suffix}.html`, page])
    })
  })
  return [
    ['index.html', head + read('index.html').replace('{lessons}', linksTo(english) + chinese)],
    ['scene.html', head + read('scene.html')],
    ...lessons,
  ]
}

/** The page of the live cluster, which is the only one that may send requests. */
export function livePage() {
  return (
    read('head.html').replace('script-src', "connect-src 'self'; script-src") + read('live.html')
  )
}
