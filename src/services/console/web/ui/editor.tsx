/** Shows or edits code. The editor is as large as the rest of the application, so it loads on first use. */
import { lazy, Suspense } from 'react'
import type { EditorProps } from './code-mirror.tsx'
import { Loading } from './states.tsx'

const CodeMirror = lazy(() => import('./code-mirror.tsx'))

export function Editor(props: EditorProps) {
  return (
    <Suspense fallback={<Loading />}>
      <CodeMirror {...props} />
    </Suspense>
  )
}
