import { writeDenial } from '#agent/decide/node/confinement.ts';
import { missingApiRemedy } from '#agent/decide/node/eviction-mode.ts';
import type { AgentView } from '#agent/model/agent-state.ts';
import { unrecognisedText } from '#agent/text/unrecognised.ts';
import { parseListen } from '#config/nodeqos/listen-address.ts';
import {
  configurationCheck,
  type DoctorCheck,
  NEWER_AGENT,
  ok,
  onlyOnNode,
  problem,
  type Subject,
  skipped,
} from './check.ts';
import { chosenEvictor, evictionModeIfEnforcing } from './eviction-features.ts';
import type { DoctorFacts, NodeqosFacts, SourceFacts } from './facts.ts';

const group = 'nodeqos' as const;
const CONFIGURATION: Subject = { id: 'configuration', group, title: 'nodeqos.yaml' };
const MODE: Subject = { id: 'mode', group, title: 'Mode' };
const PODS: Subject = { id: 'pods-source', group, title: 'Source of pods' };
const STATS: Subject = { id: 'stats-source', group, title: 'Source of usage' };
const EVICTOR: Subject = { id: 'evictor', group, title: 'Evictor in enforce' };
const STATE: Subject = { id: 'state-folder', group, title: 'State directory' };
const LOCK: Subject = { id: 'lock', group, title: 'Lock' };
const USER: Subject = { id: 'user', group, title: 'User' };
const NATIVE: Subject = { id: 'native', group, title: 'Native module' };
const NODE: Subject = { id: 'node-js', group, title: 'Node.js' };
const LISTEN: Subject = { id: 'listen', group, title: 'Listen address' };

/** The capabilities a non-root agent needs for other users' processes and cgroups. */
const NEEDED = ['CAP_DAC_OVERRIDE', 'CAP_KILL'] as const;

/** Checks nodeqos itself: its configuration, sources, evictor, state and user. */
export function nodeqosChecks(facts: DoctorFacts): readonly DoctorCheck[] {
  const { own, root } = facts;
  return [
    configurationCheck(CONFIGURATION, own.configuration, {
      refused:
        runningAgent(own) === undefined
          ? 'nodeqos commands reject it, and its service does not start'
          : 'nodeqos commands reject it; the running agent keeps its earlier settings, but would not start again',
    }),
    modeCheck(facts),
    sourceCheck(PODS, own.podsProbe, 'without pods nothing can be planned, written or evicted'),
    sourceCheck(STATS, own.statsProbe, 'without usage pods cannot be ranked, and none is evicted'),
    evictorCheck(facts),
    stateCheck(own),
    lockCheck(own),
    userCheck(own),
    nativeCheck(own),
    nodeCheck(own),
    listenCheck(own, root.kind === 'host'),
  ];
}

/** The agent that holds the lock, with its state if it has answered. */
export function runningAgent({ agent, lock }: NodeqosFacts): AgentView | undefined {
  const isHeld = lock?.kind === 'taken' && lock.command === 'run';
  return agent ?? (isHeld ? { pid: lock.pid, startedAt: lock.since } : undefined);
}

/** Reports the mode. A running agent's answer takes precedence, since its settings may differ from those on disk. */
function modeCheck(facts: DoctorFacts): DoctorCheck {
  const { agent, settings } = facts.own;
  if (agent === undefined && runningAgent(facts.own) !== undefined) {
    return problem(
      MODE,
      'not-known',
      `${settings.mode} in the files, but the running agent does not answer`,
      {
        consequence: 'it keeps its earlier mode if it has rejected those files',
        remedy: "look for a rejected configuration in the agent's log",
      },
    );
  }
  const mode = agent?.mode ?? settings.mode;
  if (mode === 'dry-run') return ok(MODE, 'dry-run: nodeqos run logs what it would do, and does nothing');
  if (mode !== 'enforce') return problem(MODE, 'not-known', unrecognisedText(mode), NEWER_AGENT);
  const { evictions = 'off' } = agent ?? evictionModeIfEnforcing(facts, chosenEvictor(facts));
  if (evictions === 'on') return ok(MODE, 'enforce: nodeqos run writes and evicts');
  if (evictions === 'dry' || evictions === 'off')
    return ok(MODE, 'enforce: nodeqos run writes, but evicts no pod');
  return problem(MODE, 'not-known', `enforce; evictions are ${unrecognisedText(evictions)}`, NEWER_AGENT);
}

function sourceCheck(subject: Subject, facts: SourceFacts, consequence: string): DoctorCheck {
  switch (facts.kind) {
    case 'there':
      return ok(subject, facts.found);
    case 'lacking':
      return problem(subject, 'missing', facts.found, { consequence, remedy: facts.remedy });
    case 'none':
      return problem(subject, 'warning', facts.found, {
        consequence,
        remedy: 'set pods.source in nodeqos.yaml, or give --pods to the commands that read pods',
      });
  }
}

/** Checks the evictor that enforce would use, regardless of the current mode. None is needed if the kubelet evicts. */
function evictorCheck(facts: DoctorFacts): DoctorCheck {
  const evictor = chosenEvictor(facts);
  const { because } = evictionModeIfEnforcing(facts, evictor);
  if (because === undefined) return ok(EVICTOR, evictor.name);
  const { evidence, alive, kubeconfig } = facts.kubelet;
  const hasKubelet = evidence !== undefined;
  const lacksApiPods = evictor.name === 'cgroup' && facts.own.settings.eviction.evictor === 'auto';
  const isWanted =
    evictionModeIfEnforcing(facts, { name: lacksApiPods ? 'api' : evictor.name }).evictions === 'on';
  if (!isWanted) return ok(EVICTOR, `none: ${because}`);
  const ofApi = lacksApiPods ? 'set pods.source: api' : missingApiRemedy(hasKubelet, kubeconfig);
  const remedy = evictor.name === 'cri' ? 'name the socket of the runtime in runtime.endpoint' : ofApi;
  if (hasKubelet && evictor.name !== 'cri')
    return problem(EVICTOR, 'warning', `none: ${because}`, {
      consequence: 'only the kubelet evicts pods',
      remedy,
    });
  return problem(EVICTOR, 'missing', because, {
    consequence: 'no pod is evicted, however low memory is',
    // Suggest the cgroup evictor only without a kubelet, which would restart the containers that it kills.
    remedy: !hasKubelet && alive === null ? `${remedy}, or set eviction.evictor: cgroup` : remedy,
  });
}

function stateCheck({ stateDirectory, confinement }: NodeqosFacts): DoctorCheck {
  const consequence = 'without its journal no limit is written, because it could not be restored';
  if (stateDirectory === undefined) return onlyOnNode(STATE, consequence, 'not part of a capture');
  const { path, state, risk, ownerRemedy } = stateDirectory;
  if (state === 'writable' && risk !== undefined) {
    const found =
      risk === 'foreign-links' ? 'belongs to another user and holds links' : 'is writable by other users';
    return problem(STATE, 'warning', `${path} ${found}`, {
      consequence: 'they can change the journal and the audit log; links in it are not written through',
      remedy: 'remove the links, and give the directory mode 0700 and the user of the agent',
    });
  }
  if (state === 'writable') return ok(STATE, `${path} may be written`);
  if (state === 'to-be-made') return ok(STATE, `${path} does not exist and can be created`);
  if (state === 'no-folder') {
    return problem(STATE, 'missing', `${path} is not a directory`, {
      consequence,
      remedy: 'move the file away, or set stateDir in nodeqos.yaml',
    });
  }
  return problem(
    STATE,
    ownerRemedy === undefined ? 'warning' : 'missing',
    `${path} may not be written (${state.code})`,
    {
      consequence,
      remedy:
        state.code === 'EROFS'
          ? 'mount its filesystem writable, or set stateDir in nodeqos.yaml to a place that is'
          : (ownerRemedy ?? writeDenial(confinement) ?? 'run nodeqos as root or as the user of its service'),
    },
  );
}

function lockCheck({ lock, unlikeAgent }: NodeqosFacts): DoctorCheck {
  switch (lock?.kind) {
    case undefined:
      return onlyOnNode(LOCK, 'whether an agent runs there is not known', 'not part of a capture');
    case 'free':
      return ok(LOCK, 'free: no writer is running');
    case 'taken': {
      const found = `nodeqos ${lock.command} (PID ${lock.pid}) has held it since ${lock.since}`;
      if (unlikeAgent === undefined) return ok(LOCK, found);
      const consequence = 'this report may not hold for that agent';
      return problem(LOCK, 'warning', found, { consequence, remedy: unlikeAgent });
    }
    case 'unknown':
      return skipped(LOCK, 'it cannot be read', {
        consequence: 'whether an agent runs is not known',
        remedy: 'run as root; if root cannot read it and no nodeqos runs, remove lock from stateDir',
      });
  }
}

/** CAP_SYS_RESOURCE is optional: it only halves the PSI trigger window. */
function userCheck({ user }: NodeqosFacts): DoctorCheck {
  if (user === undefined) {
    return skipped(USER, 'can only be checked on the node', {
      consequence: 'only root, or a user with CAP_DAC_OVERRIDE, may write limits',
      remedy: 'run nodeqos doctor on the node, as the user that nodeqos will have',
    });
  }
  const missing = NEEDED.filter((capability) => !user.capabilities.includes(capability));
  const who = user.uid === 0 ? 'root' : `user ${user.uid}`;
  if (missing.length === 0) return ok(USER, `${who}, with ${[...user.capabilities].toSorted().join(', ')}`);
  if (user.uid === 0 || !missing.includes('CAP_DAC_OVERRIDE')) {
    return ok(
      USER,
      `${who}, without ${missing.join(' and ')}: enough to write limits and to evict through the API server`,
    );
  }
  return problem(USER, 'warning', `${who}, without ${missing.join(' and ')}`, {
    consequence: 'this user can read and plan, but neither write limits nor evict pods',
    remedy:
      'run as root, or as nodeqos.service does, which has these capabilities; nodeqos doctor can then check more, too',
  });
}

function nativeCheck({ nativeError }: NodeqosFacts): DoctorCheck {
  return nativeError === undefined
    ? ok(NATIVE, 'loads')
    : problem(NATIVE, 'missing', nativeError, {
        consequence: 'no pidfds, no PSI triggers, no sd_notify',
        remedy:
          'install the nodeqos package, or install the koffi library next to nodeqos; everything else works without it',
      });
}

function nodeCheck({ node }: NodeqosFacts): DoctorCheck {
  return node.isSupported
    ? ok(NODE, node.version)
    : problem(NODE, 'warning', `${node.version} is older than 20.19`, {
        consequence: 'nodeqos is not tested with it',
        remedy: 'use Node.js 20.19 or newer; the package brings its own',
      });
}

function listenCheck({ settings, listen, lock }: NodeqosFacts, isHost: boolean): DoctorCheck {
  const address = settings.listen;
  if (address === 'none') return ok(LISTEN, 'none, as configured');
  const consequence = 'the agent runs, but serves no metrics or health checks';
  const parsed = parseListen(address);
  if (!parsed.ok)
    return problem(LISTEN, 'warning', parsed.message, {
      consequence,
      remedy: 'correct listen in nodeqos.yaml',
    });
  if (listen === undefined) {
    return onlyOnNode(
      LISTEN,
      'without it there are no metrics and no health checks',
      `${address}: ${isHost ? 'sockets cannot be seen' : 'can only be checked on the node'}`,
    );
  }
  const isAgent = lock?.kind === 'taken' && lock.command === 'run';
  if (listen.isTaken && !isAgent) {
    return problem(LISTEN, 'warning', `another process listens at ${address} already`, {
      consequence,
      remedy: 'set listen in nodeqos.yaml to another port, or to unix:PATH',
    });
  }
  const reach = listen.isOpen ? ', open to other hosts' : '';
  return ok(
    LISTEN,
    listen.isTaken ? `the agent answers at ${address}${reach}` : `${address} is free${reach}`,
  );
}
