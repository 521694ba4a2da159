// What can be done with an object.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { ask, patch } from './api';
import { fullName } from './discovery';
import { Drain } from './drain';
import { Thing } from './feed';
import { Action, Dialog, Problem } from './parts';
import { go, pathOf, Place } from './route';
import { ClaimDeletion } from './safety';

const SCALED = ['deployments.apps', 'statefulsets.apps', 'replicasets.apps'];
const RESTARTED = ['deployments.apps', 'statefulsets.apps', 'daemonsets.apps'];

function Scale({ path, replicas }: { path: string; replicas: number }): JSX.Element {
  const [error, setError] = useState<unknown>();
  const submit = (event: Event) => {
    event.preventDefault();
    const wanted = Number(new FormData(event.target as HTMLFormElement).get('replicas'));
    patch(`${path}/scale`, { spec: { replicas: wanted } }).then(() => setError(undefined), setError);
  };
  return (
    <>
      <form class="scale" onSubmit={submit}>
        <input
          type="number"
          name="replicas"
          min="0"
          required
          aria-label="Pods wanted"
          data-key="r"
          defaultValue={String(replicas)}
        />
        <button>Scale</button>
      </form>
      {error ? <Problem error={error} /> : null}
    </>
  );
}

/** Like `kubectl create job --from`. It then opens the Job's page. */
async function startJob({ metadata: { name, namespace: ns, uid }, spec: { jobTemplate } }: Thing): Promise<void> {
  const metadata = {
    generateName: `${name.slice(0, 50)}-manual-`,
    labels: jobTemplate.metadata?.labels,
    annotations: { 'cronjob.kubernetes.io/instantiate': 'manual', ...jobTemplate.metadata?.annotations },
    ownerReferences: [{ apiVersion: 'batch/v1', kind: 'CronJob', name, uid, controller: true }],
  };
  const jobs = pathOf({ group: 'batch', resource: 'jobs', ns });
  const body = JSON.stringify({ apiVersion: 'batch/v1', kind: 'Job', metadata, spec: jobTemplate.spec });
  go(`${jobs}/${(JSON.parse(await ask(jobs, { method: 'POST', body })) as Thing).metadata.name}`);
}

function restart(path: string): Promise<void> {
  const annotations = { 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() };
  return patch(path, { spec: { template: { metadata: { annotations } } } });
}

/** Without the policy, a Job would leave its pods behind. */
async function remove(place: Place, { metadata: { uid } }: Thing): Promise<void> {
  await ask(pathOf(place), {
    method: 'DELETE',
    body: JSON.stringify({ propagationPolicy: 'Background', preconditions: { uid } }),
  });
  go(pathOf({ ...place, name: '' }));
}

export function Actions({ place, object }: { place: Place; object: Thing }): JSX.Element {
  const [dialog, setDialog] = useState<'drain' | 'delete'>();
  const close = () => setDialog(undefined);
  const path = pathOf(place);
  const resource = fullName(place);
  const { replicas, suspend, unschedulable } = object.spec ?? {};
  return (
    <div class="actions">
      {SCALED.includes(resource) ? <Scale path={path} replicas={replicas ?? 1} key={replicas} /> : null}
      {RESTARTED.includes(resource) ? <Action text="Restart" run={() => restart(path)} /> : null}
      {resource === 'cronjobs.batch' ? (
        <>
          <Action text="Run now" run={() => startJob(object)} />
          <Action text={suspend ? 'Resume' : 'Suspend'} run={() => patch(path, { spec: { suspend: !suspend } })} />
        </>
      ) : null}
      {resource === 'nodes' ? (
        <>
          <Action
            text={unschedulable ? 'Uncordon' : 'Cordon'}
            run={() => patch(path, { spec: { unschedulable: !unschedulable } })}
          />
          <button onClick={() => setDialog('drain')}>Drain</button>
        </>
      ) : null}
      <button class="danger" data-key="Delete" onClick={() => setDialog('delete')}>
        Delete
      </button>
      {dialog === 'drain' ? <Drain node={place.name} close={close} /> : null}
      {dialog === 'delete' ? (
        <Dialog title={`Delete ${object.kind} ${place.name} and its dependents?`} close={close}>
          {resource === 'persistentvolumeclaims' ? <ClaimDeletion claim={object} /> : null}
          {resource === 'namespaces' ? <p>Its claims are deleted with it. The page of each says what happens to its data.</p> : null}
          <div class="actions">
            <Action text="Delete" tone="danger" run={() => remove(place, object)} />
            <button autofocus onClick={close}>
              Cancel
            </button>
          </div>
        </Dialog>
      ) : null}
    </div>
  );
}
