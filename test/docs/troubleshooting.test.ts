/** Operators search the troubleshooting page for the message that they see, so its quotations must follow the source. */
import { expect, it } from 'vitest'
import { FILES, read } from './pages.ts'

const PAGE = read('docs/operate/troubleshooting.md')

const SOURCE = FILES.filter((file) => /^src\/.*\.ts$/.test(file))
  .map((file) => read(file).replace(/^ *(\/\/|\/?\*).*/gm, ''))
  .join('\n')

/** The parts of a message that the source fills in, and the punctuation at which it joins clauses. */
const VARIABLE_PARTS = [
  /\S*[\d/]\S*( s\b)?/,
  /\b(orders|billing|payments|audit|ledger)\b/,
  /\b[A-Z_]{3,}\b/,
  /\b(partition is|partitions are|voters|brokers|offset|ahead of)\b/,
  /\b(the server|the client|a value|because of|of producer|of(?= \d))\b|Group:/,
  /[…()]|[.,:;]( |$)/,
]
const VARIABLE_PART = new RegExp(VARIABLE_PARTS.map(({ source }) => source).join('|'), 'g')

function missingPhrases(message: string): string[] {
  const phrases = message.replace(VARIABLE_PART, '\n').split('\n')
  return phrases.map((phrase) => phrase.trim()).filter((phrase) => !SOURCE.includes(phrase))
}

const captures = (text: string, pattern: RegExp): string[] =>
  Array.from(text.matchAll(pattern), ([, capture]) => capture)

const within = (outer: RegExp, inner: RegExp): string[] =>
  captures(PAGE, outer).flatMap((text) => captures(text, inner))

it.each([
  ['labelled messages', within(/```text\n(.*?)```/gs, /^(?!kafkajs)\w+ +(.*)/gm)],
  ['tables of messages and causes', within(/^\| (?:Message|Other cause) (.*?)\n\n/gms, /^\| `(.*?)`/gm)],
  // Commands and the rows of tables are not messages.
  ['outputs', within(/```console\n(.*?)```/gs, /^(?!\$|.*\S {2})(.+)/gm)],
  ['log lines in the text', captures(PAGE, /\blog(?:s|\sline|s\sfor|s\shave)\s`(.*?)`/g)],
])('the source has the wording of the %s', (_, messages) => {
  expect(messages.length).toBeGreaterThan(4)
  expect(messages.flatMap(missingPhrases)).toEqual([])
})

it('notices a reworded message', () => {
  expect(missingPhrases('./data is the property of node 1, this is node 2')).toEqual([
    'is the property of node',
  ])
})
