/** Highlighting, completion and the key that runs SQL. */
import { acceptCompletion, autocompletion, type CompletionSource } from '@codemirror/autocomplete'
import { StreamLanguage } from '@codemirror/language'
import { type Extension, Prec } from '@codemirror/state'
import { EditorView, keymap, tooltips } from '@codemirror/view'
import { complete, KEYWORDS, NO_VOCABULARY, type Vocabulary } from '../../../sql/browser-entry.ts'

export interface SqlEditing {
  readonly vocabulary: Vocabulary | undefined
  readonly onRun: () => void
}

const CLOSERS: Readonly<Record<string, string>> = { "'": "'", '`': '`', '"': '"', '/*': '*/' }

/** The state is what closes the string, name or comment that a line starts in. */
const language = StreamLanguage.define({
  startState: () => ({ closer: '' }),
  token(stream, state) {
    if (state.closer === '' && stream.match(/^(['`"]|\/\*)/))
      state.closer = CLOSERS[stream.current()] as string
    const { closer } = state
    if (closer !== '') {
      if (stream.skipTo(closer) && stream.match(closer)) state.closer = ''
      else stream.skipToEnd()
      return closer === "'" ? 'string' : closer === '*/' ? 'comment' : null
    }
    if (stream.match(/^--.*/)) return 'comment'
    if (stream.match(/^\d+(\.\d*)?\b/)) return 'number'
    if (stream.match(/^\w+/)) return KEYWORDS.has(stream.current().toUpperCase()) ? 'keyword' : null
    stream.next()
    return null
  },
})

export function sqlSupport(current: () => SqlEditing | undefined): Extension {
  const source: CompletionSource = ({ state, pos, explicit }) => {
    const { word, options } = complete(state.doc.toString(), pos, current()?.vocabulary ?? NO_VOCABULARY)
    if (word === '' && !explicit) return null
    return { from: pos - word.length, options: options.map((label) => ({ label })), filter: false }
  }
  const run = (): boolean => {
    current()?.onRun()
    return true
  }
  return [
    language,
    // Enter stays a line break, unless an option was chosen with the arrow keys.
    autocompletion({ override: [source], icons: false, selectOnOpen: false }),
    tooltips({ position: 'fixed' }),
    // A key that is held down would run the statements again as soon as they have ended.
    Prec.highest(
      EditorView.domEventHandlers({
        keydown: ({ repeat, key, ctrlKey, metaKey }) => repeat && key === 'Enter' && (ctrlKey || metaKey),
      }),
    ),
    keymap.of([
      { key: 'Mod-Enter', run },
      { key: 'Tab', run: acceptCompletion },
    ]),
  ]
}
