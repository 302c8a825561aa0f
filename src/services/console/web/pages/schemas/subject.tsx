/** The page of one subject: its versions, and the differences between two. */
import { Plus, Settings2, Trash } from 'lucide-react'
import { COMPATIBILITY_LEVELS, versionOf } from '../../../api/constants.ts'
import type { SchemaVersion } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { count, UNKNOWN } from '../../lib/format.ts'
import { navigate, useParameter } from '../../lib/location.ts'
import { type Option, SelectField } from '../../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog, type FormValues } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Badge, Card, Figures, Page } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { NameLink } from '../links.tsx'
import { Diff } from './diff.tsx'
import { RegisterSchema } from './register.tsx'
import { languageOf, readable, TYPE_NAMES } from './schema-text.ts'

function useVersion(subject: string, version: number | undefined) {
  return useApi(
    'subject/version',
    { subject, version: version ?? 0 },
    { refreshMs: false, enabled: version !== undefined },
  )
}

function Comparison({
  subject,
  version,
  shown,
}: {
  readonly subject: string
  readonly version: number
  readonly shown: SchemaVersion
}) {
  const query = useVersion(subject, version)
  return (
    <Loaded query={query}>
      {(other) => {
        const [older, newer] = other.version < shown.version ? [other, shown] : [shown, other]
        return <Diff before={readable(older)} after={readable(newer)} />
      }}
    </Loaded>
  )
}

function Versions({ subject, versions }: { readonly subject: string; readonly versions: readonly number[] }) {
  const [version, setVersion] = useParameter('version', String(versions.at(-1)))
  const [compared, setCompared] = useParameter('compare')
  const query = useVersion(subject, Number(version))
  const options = versions.toReversed().map((one): Option => [String(one), `Version ${one}`])
  const tools = (
    <>
      <SelectField
        label="Show"
        options={options}
        value={version}
        onChange={({ target }) => setVersion(target.value)}
      />
      <SelectField
        label="Compare with"
        options={[['', 'Nothing'], ...options]}
        value={compared}
        onChange={({ target }) => setCompared(target.value)}
      />
      <span className="muted end">{query.data && `Schema id ${query.data.id}`}</span>
    </>
  )
  return (
    <Card tools={tools}>
      <Loaded query={query}>
        {(shown) => (
          <>
            {compared === '' ? (
              <Editor label="Schema" language={languageOf(shown.schemaType)} value={readable(shown)} />
            ) : (
              <Comparison subject={subject} version={Number(compared)} shown={shown} />
            )}
            {shown.references.map((reference) => (
              <footer key={reference.name}>
                References <code>{reference.name}</code> in version {reference.version} of{' '}
                <NameLink page="schemas" name={reference.subject} />
              </footer>
            ))}
          </>
        )}
      </Loaded>
    </Card>
  )
}

function SetCompatibility({ subject, current }: { readonly subject: string; readonly current: string }) {
  const save = async (values: FormValues): Promise<string> => {
    await command('subject/set-compatibility', {
      subject,
      compatibility: values('level'),
      seen: versionOf(current),
    })
    return `${subject} now requires ${values('level')}`
  }
  return (
    <FormDialog title={`Compatibility of ${subject}`} submitLabel="Save" onSubmit={save}>
      <SelectField
        label="Level"
        name="level"
        options={COMPATIBILITY_LEVELS}
        defaultValue={current}
        hint="It applies to the versions that are registered from now on."
      />
    </FormDialog>
  )
}

function DeleteSubject({ subject }: { readonly subject: string }) {
  const remove = async (): Promise<string> => {
    await command('subject/delete', { subject })
    navigate('/schemas')
    return `Deleted subject ${subject}`
  }
  return (
    <ConfirmDialog title={`Delete subject ${subject}?`} submitLabel="Delete" onSubmit={remove}>
      All its versions are soft-deleted. Consumers can still decode records by schema id.
    </ConfirmDialog>
  )
}

export function SubjectPage({ name }: { readonly name: string }) {
  const query = useApi('subject', { subject: name }, { refreshMs: 10_000 })
  const latest = useVersion(name, query.data?.versions.at(-1)).data
  const actions = query.data && latest && (
    <>
      <Action
        label="New version"
        icon={Plus}
        variant="primary"
        needs="subject:change"
        on={name}
        dialog={<RegisterSchema subject={name} latest={latest} />}
      />
      <Action
        label="Set compatibility"
        icon={Settings2}
        needs="subject:change"
        on={name}
        dialog={<SetCompatibility subject={name} current={query.data.compatibility} />}
      />
      <Action
        label="Delete subject"
        icon={Trash}
        needs="subject:change"
        on={name}
        dialog={<DeleteSubject subject={name} />}
      />
    </>
  )
  return (
    <Page
      title={name}
      parent={{ title: 'Schemas', path: '/schemas' }}
      badges={latest && <Badge>{TYPE_NAMES[latest.schemaType]}</Badge>}
      actions={actions}
    >
      <Loaded query={query}>
        {({ versions, compatibility }) => (
          <>
            <Figures
              items={{
                Versions: count(versions.length),
                'Latest schema id': latest?.id ?? UNKNOWN,
                Compatibility: compatibility,
              }}
            />
            <Versions subject={name} versions={versions} />
          </>
        )}
      </Loaded>
    </Page>
  )
}
