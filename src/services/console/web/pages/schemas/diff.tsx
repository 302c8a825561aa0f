/** The lines that differ between two texts. */
import { diffLines } from 'diff'
import { useMemo } from 'react'
import { Notice } from '../../ui/states.tsx'

const TIMEOUT_MS = 1_000

export function Diff({ before, after }: { readonly before: string; readonly after: string }) {
  const changes = useMemo(
    () => diffLines(`${before}\n`, `${after}\n`, { timeout: TIMEOUT_MS }),
    [before, after],
  )
  if (changes === undefined) return <Notice tone="warning">These versions differ too much to compare.</Notice>
  return (
    <pre className="diff">
      {[...changes.entries()].map(([position, { added, removed, value }]) => {
        const Element = added ? 'ins' : removed ? 'del' : 'span'
        return (
          <Element key={position}>
            {value.replace(/^(?=.*\n)/gm, added ? '+ ' : removed ? '- ' : '  ')}
          </Element>
        )
      })}
    </pre>
  )
}
