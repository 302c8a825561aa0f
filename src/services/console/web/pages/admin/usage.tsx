/** Usage and cost by topic and principal. */

import { Download } from 'lucide-react'
import { useState } from 'react'
import type { UsageInput } from '../../../api/endpoints.ts'
import type { UsageView } from '../../../api/views.ts'
import { urlOf, useApi } from '../../lib/api.ts'
import { bytes, sumOf, UNKNOWN } from '../../lib/format.ts'
import { useParameter } from '../../lib/location.ts'
import { type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { Card, Figures, Page } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { InternalCheckbox, useShowsInternal } from '../internal.tsx'

type Row = UsageView['rows'][number]

const GROUPINGS: readonly Option[] = [
  ['topic', 'Topic'],
  ['principal', 'Principal'],
  ['both', 'Topic and principal'],
]
const money = new Intl.NumberFormat('en-US', { minimumFractionDigits: 4, maximumFractionDigits: 4 })
const costText = (cost: number | null): string => (cost === null ? UNKNOWN : money.format(cost))
const storageText = (byteHours: number | null): string =>
  byteHours === null ? UNKNOWN : `${bytes(byteHours)}·h`

const hasTiered = (rows: readonly Row[]): boolean => rows.some(({ remoteByteHours }) => remoteByteHours > 0)

function columnsOf(by: string, hasPrices: boolean, rows: readonly Row[]): Column<Row>[] {
  const amount = (
    title: string,
    field: keyof Omit<Row, 'topic' | 'principal' | 'service'>,
    format: typeof bytes,
  ): Column<Row> => ({
    title,
    kind: 'number',
    width: 140,
    isOptional: field !== (hasPrices ? 'cost' : 'bytesIn'),
    value: (row) => row[field],
    cell: (row) => format(row[field]),
  })
  return [
    ...(by === 'principal' ? [] : [{ title: 'Topic', value: ({ topic }: Row) => topic }]),
    ...(by === 'topic' ? [] : [{ title: 'Principal', value: ({ principal }: Row) => principal }]),
    amount('In', 'bytesIn', bytes),
    amount('Out', 'bytesOut', bytes),
    amount('Storage', 'storedByteHours', storageText),
    ...(hasTiered(rows) ? [amount('Tiered storage', 'remoteByteHours', storageText)] : []),
    ...(hasPrices ? [amount('Cost', 'cost', costText)] : []),
  ]
}

function Totals({
  usage: { rows, isEnabled, hasPrices, incompleteBrokerIds },
}: {
  readonly usage: UsageView
}) {
  const total = (field: 'bytesIn' | 'bytesOut' | 'storedByteHours' | 'remoteByteHours' | 'cost') =>
    sumOf(rows, (row) => row[field])
  return (
    <>
      {!isEnabled && (
        <Notice tone="warning">
          Metering is off. Set the broker config usage.metering.enable=true to start it.
        </Notice>
      )}
      {incompleteBrokerIds.length > 0 && (
        <Notice tone="warning">
          The latest usage of these brokers may be missing: {incompleteBrokerIds.join(', ')}
        </Notice>
      )}
      {!hasPrices && <Notice tone="info">To see costs, set the console's config usage.price.file.</Notice>}
      {hasPrices && rows.some(({ cost }) => cost === null) && (
        <Notice tone="warning">
          The price file lacks some topics{hasTiered(rows) && ' or the column per_gib_month_remote'}, so the
          cost is incomplete.
        </Notice>
      )}
      <Figures
        items={{
          In: bytes(total('bytesIn')),
          Out: bytes(total('bytesOut')),
          Storage: storageText(total('storedByteHours')),
          ...(hasTiered(rows) && { 'Tiered storage': storageText(total('remoteByteHours')) }),
          ...(hasPrices && { Cost: costText(total('cost')) }),
        }}
      />
    </>
  )
}

interface DayFieldProps {
  readonly label: string
  readonly day: string
  readonly onChange: (day: string) => void
}

/** It shows the day of the URL, except while the user has typed only a part of another. */
function DayField({ label, day, onChange }: DayFieldProps) {
  const [isIncomplete, setIncomplete] = useState(false)
  return (
    <TextField
      label={label}
      type="date"
      value={isIncomplete ? '' : day}
      onBlur={() => setIncomplete(false)}
      onChange={({ target }) => {
        setIncomplete(target.value === '')
        if (target.value !== '') onChange(target.value)
      }}
    />
  )
}

export function UsagePage() {
  const today = new Date().toISOString().slice(0, 10)
  const [from, setFrom] = useParameter('from', `${today.slice(0, 8)}01`)
  const [to, setTo] = useParameter('to', today)
  const [by, setBy] = useParameter('by', 'topic')
  const input = { from, to, by } as UsageInput
  const query = useApi('usage', input, { refreshMs: false })
  const showsInternal = useShowsInternal()
  const tools = (
    <>
      <DayField label="First day (UTC)" day={from} onChange={setFrom} />
      <DayField label="Last day" day={to} onChange={setTo} />
      <SelectField
        label="Group by"
        options={GROUPINGS}
        value={by}
        onChange={({ target }) => setBy(target.value)}
      />
      {by !== 'principal' && <InternalCheckbox noun="topics" />}
    </>
  )
  const download = (
    <a className="button" href={urlOf('usage/export', input)} download>
      <Download />
      Export CSV
    </a>
  )
  return (
    <Page title="Usage" actions={query.data && download}>
      {query.data && <Totals usage={query.data} />}
      <Card tools={tools}>
        <Loaded query={query}>
          {({ rows, hasPrices }) => (
            <Table
              label="Usage"
              rows={rows.filter(({ service }) => showsInternal || service === null)}
              columns={columnsOf(by, hasPrices, rows)}
              keyOf={({ topic, principal }) => `${topic} ${principal}`}
              empty={<Empty title="No usage in this period" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
