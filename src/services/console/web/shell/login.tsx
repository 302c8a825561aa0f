/** The login with the user's own Kafka credentials. */

import { useState } from 'react'
import type { Mechanism, SessionView } from '../../api/views.ts'
import { logIn } from '../lib/api.ts'
import { Button, SelectField, TextField } from '../ui/controls.tsx'
import { Notice } from '../ui/states.tsx'
import { useSubmission } from '../ui/submission.ts'
import { ClusterField } from './clusters.tsx'
import { Brand } from './sidebar.tsx'

const MECHANISMS = ['scram-sha-512', 'scram-sha-256', 'plain', 'oauthbearer'].map(
  (name) => [name, name.toUpperCase()] as const,
)

export function LoginPage({ session }: { readonly session: SessionView }) {
  const [mechanism, setMechanism] = useState(session.defaultMechanism)
  const login = useSubmission(async (form) => {
    await logIn({ mechanism, username: String(form.get('username')), password: String(form.get('password')) })
    return null
  })
  const isToken = mechanism === 'oauthbearer'
  return (
    <main className="login">
      <Brand />
      <form className="card" onSubmit={login.onSubmit}>
        <div>
          <h1>Log in</h1>
          <p className="muted">
            Use your Kafka credentials. The cluster's ACLs decide what you can see and change.
          </p>
        </div>
        {session.endReason && <Notice tone="info">{session.endReason}</Notice>}
        <ClusterField clusters={session.clusters} />
        {!isToken && <TextField label="User" name="username" autoComplete="username" required autoFocus />}
        <TextField
          label={isToken ? 'Token' : 'Password'}
          name="password"
          type="password"
          autoComplete="current-password"
          required
        />
        <SelectField
          label="Mechanism"
          options={MECHANISMS}
          value={mechanism}
          onChange={({ target }) => setMechanism(target.value as Mechanism)}
        />
        {login.error && <Notice tone="bad">{login.error.message}</Notice>}
        <Button type="submit" label="Log in" variant="primary" aria-busy={login.isPending} />
      </form>
    </main>
  )
}
