/** JSON in a line of text: coloured like the editor's, and wrapped between its tokens. */
import type { ReactNode } from 'react'

/** A name, a string, a literal, or a run of punctuation. A preview may end inside a string. */
const TOKEN = /("(?:[^"\\]|\\.)*"(?=\s*:))|("(?:[^"\\]|\\.)*"?)|([\w.+-]+)|[^"\w.+-]+/g
const KINDS = ['tok-propertyName', 'tok-string', 'tok-number'] as const
/** More than the two lines of a cell show. */
const TOKENS_MAX = 200
/** Longer than a quoted UUID. Such a word is split, because moving it to the next line would leave most of a line empty. */
const LONG_WORD = /\S{39}/

export function JsonText({ text }: { readonly text: string }) {
  const parts: ReactNode[] = []
  let end = 0
  for (const match of text.matchAll(TOKEN)) {
    if (parts.length >= TOKENS_MAX) break
    const kind = KINDS.find((_kind, index) => match[index + 1] !== undefined)
    parts.push(
      <span key={match.index} className={kind} data-long={LONG_WORD.test(match[0]) || undefined}>
        {match[0]}
        {kind === undefined && <wbr />}
      </span>,
    )
    end = match.index + match[0].length
  }
  return (
    <>
      {parts}
      {text.slice(end)}
    </>
  )
}
