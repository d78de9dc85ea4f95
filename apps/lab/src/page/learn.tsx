// The entry of the pages that teach: the document names the lesson and its language.
import { render } from 'preact'
import { LESSONS } from '../lessons/catalog.ts'
import { LessonPage } from './lesson-page.tsx'

const place = document.getElementById('lesson')
if (place === null) throw new Error('the document has no place for a lesson')
const lesson = LESSONS.find(({ en }) => en.name === place.dataset.lesson)
if (lesson === undefined) throw new Error('the document names no lesson')
const language = document.documentElement.lang.startsWith('zh') ? 'zh' : 'en'
place.replaceChildren()
render(<LessonPage lesson={lesson[language]} language={language} />, place)
