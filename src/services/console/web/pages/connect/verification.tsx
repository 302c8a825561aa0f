/** The comparison of a connector's tables with its topics. */
import { ListChecks, Square } from 'lucide-react'
import { isActive, isProven, summaryOf } from '../../../../../admin-tools/connector-verification.ts'
import type { Infer } from '../../../../common/http/api/schema.ts'
import type { verificationReport } from '../../../../common/http/api/verification.ts'
import type { ConnectorView } from '../../../api/connect.ts'
import { command, useApi } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { Checkbox } from '../../ui/controls.tsx'
import { Action, FormDialog } from '../../ui/dialogs.tsx'
import { Card } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

type Named = { readonly name: string }
type Report = Infer<typeof verificationReport>

const TITLES = {
  PENDING: 'Waiting for the task',
  RUNNING: 'Verifying',
  DONE: 'Some tables differ from their topics, or were skipped',
  FAILED: 'The verification has failed',
  CANCELLED: 'The verification was cancelled',
}
const COLUMNS: readonly Column<Report['differences'][number] & { readonly index: number }>[] = [
  { title: 'Topic', value: ({ topic }) => topic },
  { title: 'Kind', width: 110, value: ({ kind }) => kind },
  { title: 'Key', kind: 'code', value: ({ key }) => key },
  { title: 'Columns', isOptional: true, value: ({ columns }) => columns.join(', ') },
]

export const isVerifiable = ({ plugin }: ConnectorView): boolean =>
  /(^|\.)(Postgres|MySql|MariaDb)(Connector)?$/.test(plugin)

function Start({ name }: Named) {
  const submit = (_values: unknown, form: FormData) =>
    command('connector/verify', { name, repair: form.has('repair') }).then(
      () => `Verifying connector ${name}`,
    )
  const dialog = (
    <FormDialog title={`Verify connector ${name}?`} submitLabel="Verify" onSubmit={submit}>
      <p>Its task reads every captured table and its topic, while the changes keep flowing.</p>
      <Checkbox label="Repair: send the missing rows, and delete the surplus keys" name="repair" />
    </FormDialog>
  )
  return <Action label="Verify" icon={ListChecks} needs="cluster:alter" dialog={dialog} />
}

function Cancel({ name }: Named) {
  const submit = () =>
    command('connector/cancel-verification', { name }).then(() => 'Cancelled the verification')
  const dialog = (
    <FormDialog title={`Stop verifying ${name}?`} submitLabel="Stop" onSubmit={submit}>
      <p>What it has repaired so far stays repaired.</p>
    </FormDialog>
  )
  return <Action label="Stop verifying" icon={Square} needs="cluster:alter" dialog={dialog} />
}

function Verdict({ report }: { readonly report: Report }) {
  const unproven = isActive(report) ? 'info' : 'warning'
  return (
    <Notice
      tone={isProven(report) ? 'good' : unproven}
      title={isProven(report) ? 'The tables equal their topics' : TITLES[report.state]}
    >
      {[report.error ?? summaryOf(report), ...report.notes].map((line) => (
        <p key={line}>{visible(line)}</p>
      ))}
    </Notice>
  )
}

export function Verification({ name }: Named) {
  const query = useApi('connector/verification', { name })
  return (
    <Loaded query={query}>
      {(report) => (
        <>
          {report && <Verdict report={report} />}
          <Card
            title="Differences found"
            tools={
              <span className="end">
                {report && isActive(report) ? <Cancel name={name} /> : <Start name={name} />}
              </span>
            }
          >
            <Table
              label="Differences"
              rows={(report?.differences ?? []).map((difference, index) => ({ ...difference, index }))}
              columns={COLUMNS}
              keyOf={({ index }) => index}
              empty={<Empty title={report ? 'No differences' : 'Not verified yet'} />}
            />
          </Card>
        </>
      )}
    </Loaded>
  )
}
