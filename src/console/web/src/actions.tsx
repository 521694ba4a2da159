// What can be done with an object.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { Confirm, mergePatch } from './confirm';
import { fullName } from './discovery';
import { Drain, draining } from './drain';
import { Thing } from './feed';
import { openDialog, Opens } from './parts';
import { go, pathOf, Place } from './route';
import { ClaimDeletion } from './safety';

const SCALED = ['deployments.apps', 'statefulsets.apps', 'replicasets.apps'];
const RESTARTED = ['deployments.apps', 'statefulsets.apps', 'daemonsets.apps'];

const DELETION_NOTES: Record<string, string> = {
  namespaces: 'Its claims are deleted with it. The page of each says what happens to its data.',
  nodes: 'The data of its local volumes is on its disk alone, and no pod can use it without the node.',
  persistentvolumes: 'Its claim loses the data, and backups no longer save it.',
};

function Scale({ path, replicas }: { path: string; replicas: number }): JSX.Element {
  const submit = (event: Event) => {
    event.preventDefault();
    const wanted = Number(new FormData(event.target as HTMLFormElement).get('replicas'));
    const requests = mergePatch(`${path}/scale`, { spec: { replicas: wanted } });
    openDialog.set(<Confirm title={`Scale from ${replicas} to ${wanted}?`} verb="Scale" requests={requests} />);
  };
  return (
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
  );
}

/** Like `kubectl create job --from`. The name is fixed, so a repeated request makes no second Job. */
function StartJob({
  of: {
    metadata: { name, namespace: ns, uid },
    spec: { jobTemplate },
  },
}: {
  of: Thing;
}): JSX.Element {
  const [time] = useState(Date.now());
  const metadata = {
    name: `${name.slice(0, 46)}-manual-${time.toString(36)}`,
    labels: jobTemplate.metadata?.labels,
    annotations: { 'cronjob.kubernetes.io/instantiate': 'manual', ...jobTemplate.metadata?.annotations },
    ownerReferences: [{ apiVersion: 'batch/v1', kind: 'CronJob', name, uid, controller: true }],
  };
  const path = pathOf({ group: 'batch', resource: 'jobs', ns });
  const body = JSON.stringify({ apiVersion: 'batch/v1', kind: 'Job', metadata, spec: jobTemplate.spec });
  const done = () => go(`${path}/${metadata.name}`);
  return <Confirm title={`Start a Job of ${name}?`} verb="Run now" requests={[{ method: 'POST', path, body }]} done={done} />;
}

function Restart({ path, of }: { path: string; of: Thing }): JSX.Element {
  const [time] = useState(new Date().toISOString().replace(/\.\d+/, ''));
  const annotations = { 'kubectl.kubernetes.io/restartedAt': time };
  const requests = mergePatch(path, { spec: { template: { metadata: { annotations } } } });
  const refusal = of.spec.paused && 'The Deployment is paused, so it would replace no pod. Resume it first.';
  return <Confirm title={`Replace the pods of ${of.metadata.name}?`} verb="Restart" requests={requests} refusal={refusal} />;
}

export function Actions({ place, object }: { place: Place; object: Thing }): JSX.Element {
  const path = pathOf(place);
  const resource = fullName(place);
  const { replicas, suspend, unschedulable } = object.spec ?? {};
  const change = (verb: string, spec: object) => (
    <Opens text={verb}>
      <Confirm title={`${verb} ${place.name}?`} verb={verb} requests={mergePatch(path, { spec })} />
    </Opens>
  );
  const drain = <Drain node={object} />;
  useEffect(() => (draining(object) ? openDialog.set(drain) : undefined), []);
  // Without the policy, a Job would leave its pods behind.
  const body = JSON.stringify({ propagationPolicy: 'Background', preconditions: { uid: object.metadata.uid } });
  const done = () => go(pathOf({ ...place, name: '' }));
  return (
    <div class="actions">
      {SCALED.includes(resource) ? <Scale path={path} replicas={replicas ?? 1} key={replicas} /> : null}
      {RESTARTED.includes(resource) ? (
        <Opens text="Restart">
          <Restart path={path} of={object} />
        </Opens>
      ) : null}
      {resource === 'cronjobs.batch' ? (
        <Opens text="Run now">
          <StartJob of={object} />
        </Opens>
      ) : null}
      {resource === 'cronjobs.batch' ? change(suspend ? 'Resume' : 'Suspend', { suspend: !suspend }) : null}
      {resource === 'nodes' ? change(unschedulable ? 'Uncordon' : 'Cordon', { unschedulable: !unschedulable || null }) : null}
      {resource === 'nodes' ? <Opens text="Drain">{drain}</Opens> : null}
      <Opens text="Delete" tone="danger" shortcut="Delete">
        <Confirm
          title={`Delete ${object.kind} ${place.name}?`}
          verb="Delete"
          requests={[{ method: 'DELETE', path, body }]}
          done={done}
        >
          {resource === 'persistentvolumeclaims' ? <ClaimDeletion claim={object} /> : <p>{DELETION_NOTES[resource]}</p>}
          {RESTARTED.includes(resource) ? (
            <p>Its pods are deleted too. Its Services, Ingresses, ConfigMaps and Secrets stay.</p>
          ) : null}
        </Confirm>
      </Opens>
    </div>
  );
}
