/** `kafka-api-versions.json` has what a Kafka 4.3.1 broker advertises. Regenerate the table in the docs with `-u`. */
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { expect, it } from 'vitest'
import { handlers } from '../../../src/broker/handlers/index.ts'
import kafka from './kafka-api-versions.json' with { type: 'json' }

const rangeText = ([min, max]: readonly number[]): string => (min === max ? `${min}` : `${min}–${max}`)

it('advertises every API and version that Kafka advertises', () => {
  const missing = Object.entries(kafka).filter(
    ([name, [min, max]]) =>
      !handlers.some(
        ({ api, advertised }) => api.name === name && advertised.min <= min && advertised.max >= max,
      ),
  )
  expect(missing).toEqual([])
})

it('docs/reference/compatibility.md lists the served APIs', async () => {
  const rows = handlers
    .toSorted((a, b) => a.api.key - b.api.key)
    .map(({ api, advertised }) => {
      const [ours, theirs] = [
        rangeText([advertised.min, advertised.max]),
        api.name in kafka ? rangeText(kafka[api.name]) : 'none',
      ]
      return `| ${api.key} | ${api.name} | ${ours} | ${ours === theirs ? 'same' : theirs} |\n`
    })
  const table = `| Key | API | Versions | Kafka 4.3.1 |\n|---|---|---|---|\n${rows.join('')}`
  const path = resolve(import.meta.dirname, '../../../docs/reference/compatibility.md')
  const section = /(?<=<!-- generated: apis -->\n)[\s\S]*?(?=<!-- end -->)/
  const page = readFileSync(path, 'utf8')
  expect(page).toMatch(section)
  await expect(page.replace(section, () => `\n${table}\n`)).toMatchFileSnapshot(path)
})
