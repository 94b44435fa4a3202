import { X509Certificate } from 'node:crypto';
import { hostname } from 'node:os';
import { agentDirectory } from '#config/kubelet/rancher.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { nodeNameOf, nodeOfUser } from '../decide/node/node-name.ts';
import { readInputFile } from '../observe/files/input-file.ts';
import type { KubeletSighting } from '../observe/kubelet/sighting.ts';
import { readKubeconfig } from '../peers/api/kubeconfig.ts';
import type { LoadContext } from './params.ts';
import { hostPath, type InputRoot, kubeconfigPaths } from './root.ts';

interface NamedNode {
  readonly root: InputRoot | undefined;
  readonly nodeqos: Pick<NodeQosSettings, 'api'>;
  /** From the command line or a Node object. */
  readonly nodeName: string | undefined;
  readonly env: LoadContext['env'];
}

/** This node's name in its cluster. */
export function readNodeName(
  node: NamedNode,
  certified: () => string | undefined = () => readCertifiedName(node),
): string {
  return nodeNameOf({ named: node.nodeName, env: node.env, certified, hostname: hostname() });
}

/** The name in the kubelet's certificate. A service with a token of its own finds that through the kubelet's kubeconfig. */
export function readCertifiedName({
  root,
  nodeqos,
}: Pick<NamedNode, 'root' | 'nodeqos'>): string | undefined {
  return (
    certifiedName(nodeqos.api.kubeconfig, root) ??
    certifiedName(root && kubeconfigOfKubelet(root.kubelet), root)
  );
}

function kubeconfigOfKubelet({ process, rancher }: KubeletSighting): string | undefined {
  if (process !== undefined) return process.kubeconfig;
  return rancher && `${agentDirectory(rancher)}/kubelet.kubeconfig`;
}

/** undefined for any mistake: a request that uses this kubeconfig reports it. */
function certifiedName(kubeconfig: string | undefined, root: InputRoot | undefined): string | undefined {
  if (kubeconfig === undefined) return undefined;
  try {
    const { client } = readKubeconfig(readInputFile(hostPath(root, kubeconfig)), kubeconfigPaths(root));
    if (client === undefined) return undefined;
    const { certificate } = client;
    const pem = 'text' in certificate ? certificate.text : readInputFile(certificate.file).text;
    return nodeOfUser(/^CN=(.*)$/m.exec(new X509Certificate(pem).subject)?.[1]);
  } catch {
    return undefined;
  }
}
