// Files as people save them: each variant gives the records of the plain one, or says on which line it is
// wrong and which option helps.
import { describe, expect, it } from 'vitest'
import { formatOf } from '../../../src/import/files/records.ts'
import type { ReadOptions } from '../../../src/import/files/records.ts'
import { contentOf, itemsOf } from './read.ts'

const people = [
  { id: '7', name: 'Ana Müller', note: 'likes "tea", cake' },
  { id: '8', name: 'Łukasz', note: '' },
]
const csv = 'id,name,note\n7,Ana Müller,"likes ""tea"", cake"\n8,Łukasz,\n'
const tsv = 'id\tname\tnote\n7\tAna Müller\t"likes ""tea"", cake"\n8\tŁukasz\t\n'
const semicolons = csv.replaceAll(/("[^,]*), |,/g, (part, quoted) => (quoted ? part : ';'))
const lines = people.map((one) => JSON.stringify(one))

describe('records of a table', () => {
  it.each<[string, string, string | Uint8Array, ReadOptions?]>([
    ['as it is', 'a.csv', csv],
    ['by any name', 'export', csv],
    ['with a byte order mark', 'a.csv', `\ufeff${csv}`],
    [
      'in UTF-16 with tabs, as Excel saves Unicode text',
      'a.txt',
      Buffer.from(`\ufeff${tsv}`, 'utf16le'),
    ],
    ['with the line ends of Windows', 'a.csv', csv.replaceAll('\n', '\r\n')],
    ['with the line ends of old Macs', 'a.csv', csv.replaceAll('\n', '\r')],
    ['with several line ends', 'a.csv', csv.replace('\n', '\r\n')],
    ['without a last line end', 'a.csv', csv.trimEnd()],
    ['with semicolons', 'a.csv', semicolons],
    ['with tabs', 'a.tsv', tsv],
    ['with tabs in a .csv', 'a.csv', tsv],
    ['with commas in a .tsv', 'a.tsv', csv],
    ['with ids that keep their zeros', 'a.csv', csv.replace('7,', '="7",')],
    ['with bars', 'a.csv', tsv.replaceAll('\t', '|')],
    ['with another separator', 'a.csv', tsv.replaceAll('\t', '^'), { separator: '^' }],
    ['with a line that names the separator', 'a.csv', `sep=;\r\n${semicolons}`],
    ['with spaces around names and values', 'a.csv', csv.replaceAll(/,(?! )/g, ' , ')],
    ['with empty lines', 'a.csv', `\n${csv.replaceAll('\n', '\n  \n')}\n\n`],
    ['with a title', 'a.csv', `People 2024\n\n${csv}`],
    ['with padded titles', 'a.csv', `People,,\n,,\nby age,,\n${csv}`],
    ['with comments above', 'a.csv', `# Exported: 2024-01-31\n# Source: hr\n${csv}`],
    ['with brackets in a comment, by any name', 'export', `# Exported: 10:00 [UTC]\n${csv}`],
    ['with a separator at the end of each line', 'a.csv', csv.replaceAll('\n', ',\n')],
    ['with rows of separators below', 'a.csv', `${csv},,\n,,\n`],
    ['copied with its fence', 'a.csv', `\`\`\`csv\n${csv}\`\`\`\n`],
    [
      'without names',
      'a.csv',
      csv.slice(csv.indexOf('\n') + 1),
      { columns: ['id', 'name', 'note'] },
    ],
    [
      'joined from two files',
      'a.csv',
      `\ufeff${csv.replace(/\n(?=8)/, '\n\ufeff"id","name",note\n')}`,
    ],
    ['with the names on a line that is given', 'a.csv', `x,y,z\n${csv}`, { headerLine: 2 }],
  ])('are read %s', async (_, name, content, options) => {
    expect(await contentOf(name, content, options)).toEqual(people)
  })

  it.each<[string, string, string, ReadOptions?]>([
    [
      'a name that comes twice',
      'id,name,id\n1,a,2\n',
      'line 1: the name "id" is that of columns 1 and 3; ',
    ],
    ['a column without a name', 'id,,name\n0,1,Ann\n', 'line 1: column 2 has no name; '],
    ['numbers where names should be', '17\n18\n', 'line 1: it may be the first record: '],
    [
      'a first record that is above others',
      '7,Ann\n8,Bob\n',
      '--columns, or say with --header-line which',
    ],
    ['a list without a name', 'Ann Lee\nBob Fox\n', 'line 1: it may be the first record: '],
    ['a list of addresses', 'a@b.example\nc@d.example\n', 'line 1: it may be the first record'],
    ['groups above the names', 'Person,,Place\nid,name,city\n1,a,b\n', '--header-line'],
    [
      'names below others',
      'a,b\nid,name,city\n',
      'if other names are below, say on which line with --header-line',
    ],
    [
      'a row that is too short',
      'a,b,c\n1,2,3\n1,2\n',
      'line 3: it has 2 cells for the 3 columns that are named on line 1',
    ],
    [
      'a row that is too long',
      'a,b\n"x\ny",2\n1,2,3\n',
      'line 4: it has 3 cells for the 2 columns',
    ],
    [
      'names that are missing but for one',
      'id\n1,Ann\n2,Bob\n',
      'line 2: it has 2 cells, but "id" on line 1 names one column',
    ],
    [
      'a table below lines of two cells',
      'From:,Rome\nOn:,Monday\n\nid,name,city\n1,a,b\n2,c,d\n',
      'line 1: it has 2 cells, but most rows from line 4 on have 3: say with --header-line',
    ],
    ['text after a quote', 'a,b\n"x"y,2\n', 'line 2: "y" follows a closing quote'],
  ])('name the line of %s', async (_, content, message, options) => {
    const all = await contentOf('a.csv', content, options)
    expect(all.find((one) => typeof one === 'string')).toContain(message)
  })

  it('do not guess between two separators', async () => {
    await expect(contentOf('a.csv', 'a;b,c\n1;2,3\n')).rejects.toThrow(
      'a.csv, line 1: cells may be separated by "," or ";"; choose one with --separator',
    )
    expect(await contentOf('a.csv', 'a;b\n1,5;2,5\n')).toEqual([{ a: '1,5', b: '2,5' }])
    expect(await contentOf('a.csv', 'a;b,c\n1;2')).toEqual([{ a: '1', 'b,c': '2' }])
  })

  it.each([
    ['2,3,4', '\n'],
    ['2', ''],
    ['2, 3', '\n'],
  ])('separate no cells inside the brackets of a name: %j', async (value, end) => {
    const found = await contentOf('a.csv', `id;size (x, y, z)\n1;${value}${end}`)
    expect(found).toEqual([{ id: '1', 'size (x, y, z)': value }])
  })

  it('name the column of row numbers that data frames are saved with', async () => {
    const notes: string[] = []
    const onNote = (note: string): void => void notes.push(note)
    const frame = ',kg,cm\n0,1.5,2\n'
    const records = [{ column1: '0', kg: '1.5', cm: '2' }]
    expect(await contentOf('a.csv', frame, { onNote })).toEqual(records)
    expect(notes).toEqual([
      'column 1 has no name on line 1: it is called column1, unless --columns names all columns',
    ])
    const quoted = frame.replace(',kg', '"","kg"')
    expect(await contentOf('a.csv', quoted, { expected: ['column1'], onNote })).toEqual(records)
    expect(notes).toHaveLength(1)
  })

  it('lose no first record without a word', async () => {
    const notesOf = async (content: string, options: ReadOptions = {}): Promise<string[]> => {
      const notes: string[] = []
      await contentOf('a.csv', content, { ...options, onNote: (note) => void notes.push(note) })
      return notes
    }
    const [note] = await notesOf('Ann Lee,Paris\nBob Fox,Rome\n')
    expect(note).toBe(
      'line 1 ("Ann Lee", "Paris") is taken for the names of columns; if it is a record, give names with --columns',
    )
    expect(await notesOf('Staff,Town\nBob Fox,Rome\n', { expected: ['town'] })).toEqual([])
    expect(await notesOf('Staff,Age\nBob Fox,44\n')).toEqual([])
    expect(await notesOf('first_name,town\nBob Fox,Rome\n')).toEqual([])
    expect(await contentOf('a.csv', 'Ann\nBob\n', { headerLine: 1 })).toEqual([{ Ann: 'Bob' }])
    expect(await contentOf('a.csv', 'Ann\nBob\n', { columns: ['a'] })).toHaveLength(2)
    expect(await contentOf('a.csv', 'Region,2023,2024\nNorth,1,2\n')).toHaveLength(1)
  })

  it('do not make a record of the names where the user has given some', async () => {
    const notes: string[] = []
    const options = { columns: ['id', 'town'], onNote: (note: string) => void notes.push(note) }
    expect(await contentOf('a.csv', 'ID,Town\n1,Rome\n', options)).toEqual([
      { id: '1', town: 'Rome' },
    ])
    expect(await contentOf('a.csv', 'no,place\n1,Rome\n', options)).toHaveLength(2)
    expect(await contentOf('a.csv', '1,Rome\n2,Paris\n', options)).toHaveLength(2)
    expect(notes).toEqual([
      'line 1 has the names of --columns, and is no record',
      'line 1 is taken for a record; if it holds other names, use --header-line 1',
    ])
  })

  it('take quotes for ordinary characters where the user says so', async () => {
    const content = 'id\tsaid\n1\t"Hello,\n2\tworld"\n3\t"Yes" and no\n4\n'
    const notes: string[] = []
    const found = await contentOf('a.tsv', content, { onNote: (note) => void notes.push(note) })
    expect(found).toHaveLength(3)
    expect(notes).toEqual([expect.stringMatching(/^line 2 has a cell in quotes .* --no-quotes$/)])
    const all = await itemsOf('a.tsv', content, { quotes: false })
    expect(all).toMatchObject([
      { fields: { id: '1', said: '"Hello,' } },
      { fields: { id: '2', said: 'world"' } },
      { fields: { id: '3', said: '"Yes" and no' }, text: '3\t"Yes" and no' },
      { line: 5, problem: expect.stringContaining('it has 1 cell') as string },
    ])
  })

  it('keep a word that is also the name of its list', async () => {
    expect(await contentOf('a.csv', 'name\nAnn\nname\n')).toEqual([
      { name: 'Ann' },
      { name: 'name' },
    ])
  })

  it('have one column where each line ends with a separator', async () => {
    const found = await contentOf('a.csv', 'planet,\nMercury,\nVenus,\n')
    expect(found).toEqual([{ planet: 'Mercury' }, { planet: 'Venus' }])
    const comma = await contentOf('a.csv', 'name\nAnn\nLee, Bob\nCid\n')
    expect(comma).toEqual([{ name: 'Ann' }, expect.stringContaining('line 3'), { name: 'Cid' }])
    expect(await contentOf('a.csv', 'PLANET\nMercury\n')).toEqual([{ PLANET: 'Mercury' }])
  })

  it('pass over text of any kind above the line with the names', async () => {
    const found = await contentOf('a.csv', 'sep=;\n"5\u2033 pipes;\nid;a\n1;2\n1\n', {
      headerLine: 3,
    })
    expect(found).toEqual([{ id: '1', a: '2' }, expect.stringContaining('line 5: it has 1 cell')])
  })

  it('have one column where there is no separator', async () => {
    expect(await contentOf('a.csv', 'name\nAnn\nSmith\n')).toEqual([
      { name: 'Ann' },
      { name: 'Smith' },
    ])
  })

  it('tell of what may be no record', async () => {
    const notes: string[] = []
    const onNote = (note: string): void => void notes.push(note)
    await contentOf('a.csv', 'Staff list\n\nid,kg,cm\n,kg,\n1,2,3\nTotal,,3\n', { onNote })
    expect(notes).toEqual([
      'line 1 ("Staff list") is taken for a title: the names are on line 3',
      'line 4 is taken for a record; if it holds units, remove it',
      'line 6 is taken for a record; if it holds sums, remove it',
    ])
    await contentOf('a.csv', 'id,kg\n--,--\n1,2\n', { onNote })
    expect(notes[3]).toBe('line 2 is taken for a record; if it holds units, remove it')
  })
})

describe('records in JSON', () => {
  it.each<[string, string, string | Uint8Array]>([
    ['a line each', 'a.ndjson', lines.join('\n')],
    ['by any name', 'a', `${lines.join('\n')}\n`],
    ['in UTF-16', 'a.ndjson', Buffer.from(`\ufeff${lines.join('\r\n')}`, 'utf16le')],
    ['with the line ends of old Macs', 'a.jsonl', lines.join('\r')],
    ['with empty lines and comments', 'a.ndjson', `// people\n\n${lines.join('\n  \n# more\n')}`],
    ['joined from two files', 'a.ndjson', lines.map((line) => `\ufeff${line}\n`).join('')],
    ['in an array each', 'a.json', lines.map((line) => `[${line}]\n`).join('')],
    ['with commas', 'a.ndjson', lines.map((line) => `${line},`).join('\n')],
    ['in an array', 'a.json', JSON.stringify(people)],
    ['in an array with spaces', 'a.json', JSON.stringify(people, null, 2)],
    ['in an array that is called lines', 'a.ndjson', `[${lines.join(',\n')}]`],
    ['a line each in a .json', 'a.json', lines.join('\n')],
    [
      'on several lines each',
      'a.json',
      people.map((one) => JSON.stringify(one, null, 2)).join('\n'),
    ],
    ['in an array with a comma too many', 'a.json', `// people\n[${lines.join(',')},]`],
    ['copied with its fence', 'a.json', `\`\`\`json\n${JSON.stringify(people, null, 1)}\n\`\`\``],
  ])('are read %s', async (_, name, content) => {
    expect(await contentOf(name, content)).toEqual(people)
  })

  it('keep all digits and characters, in fields and in values', async () => {
    const text = '{"id":653247040368672701,"note":"a\u2028b","price":0.12345678901234567891}'
    for (const [name, content] of [
      ['a.ndjson', text],
      ['a.json', `[\n ${text.replaceAll(',', ' , ')} ]`],
    ] as const) {
      const [item] = await itemsOf(name, content)
      expect(item).toMatchObject({
        value: text,
        fields: { id: '653247040368672701', price: '0.12345678901234567891', note: 'a\u2028b' },
      })
    }
  })

  it('keep numbers as they are written, so that versions stay apart', async () => {
    const text = '{"v":1.10,"n":[1.0,1e3],"w":1.1}'
    for (const [name, content] of [
      ['a.ndjson', text],
      ['a.json', `[\n ${text.replaceAll(',', ' , ')} ]`],
    ] as const) {
      const [item] = await itemsOf(name, content)
      expect(item).toMatchObject({ value: text, fields: { v: '1.10', n: ['1.0', '1e3'], w: 1.1 } })
    }
  })

  it('end where something that is no array follows one, so that nothing is lost in silence', async () => {
    const [, end] = await itemsOf('a.json', '[{"a":1}]\nDone.\n{"a":2}')
    expect(end).toMatchObject({ line: 2, isFatal: true })
  })

  it('that are none are kept on one line, to be put right', async () => {
    const [item] = await itemsOf('a.json', '[{"a": 1,\r\n  "b": x\n}]')
    expect(item).toMatchObject({ text: '{"a": 1, "b": x }', isFatal: false })
  })

  it('are one object, unless it holds others', async () => {
    expect(await contentOf('a.json', '{"a":1,"b":[2]}')).toEqual([{ a: 1, b: [2] }])
    const [problem] = await contentOf('a.json', '{"ann":{"a":1},"bob":{"a":2}}')
    expect(problem).toContain('load what is in "ann" alone, or store all of it')
    const [answer] = await contentOf('standard input', '{"total":1,"items":[{"a":1}]}')
    expect(answer).toContain('load what is in "items" alone')
  })

  it.each([
    ['a.ndjson', '{"a":1}\n{"a":NaN}', 'line 2: it is not JSON: NaN is no number of JSON'],
    ['a.ndjson', '{"a":"NaN",}', 'a comma stands before the closing bracket; remove it'],
    [
      'a.json',
      '[{"a":1},\n{"a":\n\nNone}]',
      'line 2: it is not JSON: None is no value of JSON; write null (on line 4)',
    ],
    ['a.ndjson', '{"a":1}\n{"a":\n{"a":3}', 'line 2: it is not JSON: '],
    ['a.ndjson', '{"a":1}\n7', 'line 2: it is not an object'],
    ['a.json', '[{"a":1},\n\n{"a" 2}]', 'line 3: it is not JSON: '],
    ['a.json', '[{"a":1}', 'line 1: the array has no end: the file seems to be cut'],
    ['a.json', '{"people":[{"a":1}]}', 'line 1: the file holds one object and no array'],
  ])('name the line of what is wrong in %s: %j', async (name, content, message) => {
    const all = await contentOf(name, content)
    expect(all.find((one) => typeof one === 'string')).toContain(message)
  })

  it('say where a table is called JSON', async () => {
    await expect(contentOf('a.json', csv)).rejects.toThrow('use --format csv')
  })
})

describe('formatOf', () => {
  it('goes by the name of the file', () => {
    const names = [
      'a.ndjson',
      'a.jsonl',
      'a.CSV',
      'a.json.gz',
      'a.tsv',
      'a.txt',
      'a',
      'a.constructor',
    ]
    expect(names.map(formatOf)).toEqual([
      'ndjson',
      'ndjson',
      'csv',
      'json',
      'tsv',
      undefined,
      undefined,
      undefined,
    ])
  })
})
