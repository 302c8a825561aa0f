/** The editor's implementation. `editor.tsx` loads it on first use. */
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { json } from '@codemirror/lang-json'
import { bracketMatching, StreamLanguage, syntaxHighlighting } from '@codemirror/language'
import { EditorState, type Extension } from '@codemirror/state'
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view'
import { classHighlighter } from '@lezer/highlight'
import { useEffect, useEffectEvent, useRef } from 'react'
import { type SqlEditing, sqlSupport } from './sql-language.ts'

export interface EditorProps {
  readonly label: string
  readonly value: string
  readonly language: 'json' | 'protobuf' | 'text' | 'sql'
  readonly sql?: SqlEditing
  /** Without it, the text is read-only. */
  readonly onChange?: (value: string) => void
}

const PROTOBUF_KEYWORD =
  /^(syntax|edition|package|import|option|message|enum|oneof|map|repeated|optional|required|reserved)$/

const protobuf = StreamLanguage.define({
  token(stream) {
    if (stream.match(/^\/\/.*/)) return 'comment'
    if (stream.match(/^"(?:[^"\\]|\\.)*"/)) return 'string'
    if (stream.match(/^\d+/)) return 'number'
    if (stream.match(/^[\w.]+/)) return PROTOBUF_KEYWORD.test(stream.current()) ? 'keyword' : null
    stream.next()
    return null
  },
})

const LANGUAGES: Readonly<Record<Exclude<EditorProps['language'], 'sql'>, Extension>> = {
  json: json(),
  protobuf,
  text: [],
}
const nonce = document.querySelector<HTMLElement>('meta[name=style-nonce]')?.nonce ?? ''

/** To replace highlighted text, Chromium would try an inline style, which the content security policy reports. */
const replaceSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    const { state } = view
    if (inputType !== 'insertText' || data === null || state.readOnly || state.selection.main.empty)
      return false
    view.dispatch(state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true })
    return true
  },
})

export default function CodeMirror({ label, value, language, sql, onChange }: EditorProps) {
  const host = useRef<HTMLDivElement>(null)
  const view = useRef<EditorView>(null)
  const isReadOnly = onChange === undefined
  const currentValue = useEffectEvent(() => value)
  const currentSql = useEffectEvent(() => sql)
  const report = useEffectEvent((text: string) => text !== value && onChange?.(text))
  useEffect(() => {
    const extensions = [
      // Otherwise a carriage return would become a line feed.
      EditorState.lineSeparator.of('\n'),
      EditorState.readOnly.of(isReadOnly),
      EditorView.cspNonce.of(nonce),
      EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
      EditorView.lineWrapping,
      replaceSelection,
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && report(state.doc.toString())),
      language === 'sql' ? sqlSupport(() => currentSql()) : LANGUAGES[language],
      syntaxHighlighting(classHighlighter),
      highlightSpecialChars(),
      isReadOnly
        ? []
        : [lineNumbers(), bracketMatching(), history(), keymap.of([...defaultKeymap, ...historyKeymap])],
    ]
    const created = new EditorView({
      doc: currentValue(),
      extensions,
      parent: host.current as HTMLDivElement,
    })
    view.current = created
    return () => created.destroy()
  }, [label, language, isReadOnly])
  useEffect(() => {
    const doc = view.current?.state.doc
    if (doc && doc.toString() !== value)
      view.current?.dispatch({ changes: { from: 0, to: doc.length, insert: value } })
  }, [value])
  return <div ref={host} className="editor" data-read-only={isReadOnly || undefined} />
}
