/** What keeps a connector or one of its tasks from working, and how to go on. */
import { SkipForward } from 'lucide-react'
import type { HaltedRecord, UnitState } from '../../../api/connect.ts'
import { command, useApi } from '../../lib/api.ts'
import { partitionName, visible } from '../../lib/format.ts'
import { Action, ConfirmDialog } from '../../ui/dialogs.tsx'
import { Notice } from '../../ui/states.tsx'

interface ProblemsProps {
  /** Of the connector. */
  readonly name: string
  readonly title: string
  readonly unit: UnitState
}

const SKIPS_MAX = 20

const placeOf = (record: HaltedRecord): string => `offset ${record.offset} of ${partitionName(record)}`

function SkipRecord(input: HaltedRecord & { readonly name: string }) {
  const losses = useApi('connector/skip-losses', input, { refreshMs: false })
  const skip = () => command('connector/skip', input).then(() => `Skipping ${placeOf(input)}`)
  return (
    <ConfirmDialog title={`Skip ${placeOf(input)}?`} submitLabel="Skip" losses={losses} onSubmit={skip}>
      The task restarts, and goes on with the next record.
    </ConfirmDialog>
  )
}

function WayOn({ name, unit: { skippable = [] } }: Omit<ProblemsProps, 'title'>) {
  if (skippable.length === 0)
    return (
      <p>
        To go on, fix the cause and restart the connector, or edit its config. It continues from its stored
        offsets.
      </p>
    )
  return (
    <>
      <p>
        To go on, edit the config or change the destination so that it accepts the record, and restart. Or
        leave the record out:
      </p>
      <p>
        {skippable.slice(0, SKIPS_MAX).map((record) => (
          <Action
            key={placeOf(record)}
            label={`Skip ${placeOf(record)}`}
            icon={SkipForward}
            needs="cluster:alter"
            dialog={<SkipRecord name={name} {...record} />}
          />
        ))}
      </p>
    </>
  )
}

export function Problems({ name, title, unit }: ProblemsProps) {
  if (unit.trace === null) return null
  const lines = unit.trace.replaceAll('\t', '    ').split(/\r?\n/).map(visible)
  // A trace has one line for each problem, and then a stack.
  const stackStart = lines.findIndex((line, index) => index > 0 && /^(\s|Caused by: )/.test(line))
  const problems = stackStart < 0 ? lines : lines.slice(0, stackStart)
  return (
    <Notice tone={unit.state === 'FAILED' ? 'bad' : 'warning'} title={title}>
      {[...new Set(problems)].map((line) => (
        <p key={line}>{line}</p>
      ))}
      {unit.state === 'FAILED' && <WayOn name={name} unit={unit} />}
      {stackStart > 0 && (
        <details className="trace">
          <summary>Stack trace</summary>
          <pre>{lines.slice(stackStart).join('\n')}</pre>
        </details>
      )}
    </Notice>
  )
}
