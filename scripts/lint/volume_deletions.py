"""The volume code calls no deleting function itself. A volume goes to the trash, and a tree of mk's own is a volumes::Scratch."""

import collections
import re
from collections.abc import Iterator

DELETERS = ("src/volumes/trash_collector.cc", "src/volumes/scratch.cc")
VOLUME_CODE = ("src/volumes/", "src/mirror/", "src/kubelet/volumes/", "src/kubelet/backup/")
# Code elsewhere counts if it knows where volumes are.
KNOWS_VOLUMES = re.compile(r"\b(LocalDirectory|local_path_folder|storage_path|local_volumes|"
                           r"volumes::directory_of|kTrashDirectory)\b")
DELETION = re.compile(r"\b(remove_tree|remove_tree_at|remove_all|unlink|unlinkat|(?:std|fs|filesystem)::remove)\(")
# The number of calls that a file below src may have.
EXCEPTIONS = {
    # These delete single files.
    ("volumes/trash.cc", "unlink"): 1,  # the kept object of a claim
    ("volumes/trash_collector.cc", "unlink"): 1,  # the list of entries with a better copy
    ("volumes/trash_directory.cc", "unlinkat"): 1,  # a pin
    ("mirror/comparer.cc", "unlink"): 1,  # the progress of a comparison
    ("mirror/copy_files.cc", "unlink"): 1,  # a history
    ("mirror/drbd.cc", "unlink"): 4,  # marks and the helper script
    ("mirror/saved_blocks.cc", "unlink"): 1,  # saved blocks that no resynchronization has replaced
    ("kubelet/backup/pause.cc", "unlink"): 2,  # the record of a pause
    ("kubelet/backup/salvage.cc", "unlinkat"): 2,  # the damaged files and the further links of a download
    ("kubelet/volumes/atomic_writer.cc", "unlinkat"): 1,  # a link among the files that come from the API
    ("kubelet/volumes/local_directory.cc", "unlink"): 1,  # the record of a directory
    ("kubelet/volumes/nested_mounts.cc", "unlinkat"): 1,  # a link in the place of a mount point in a pod's files
    # These delete trees that no PersistentVolume names. A removal enters no mount.
    ("kubelet/volumes/atomic_writer.cc", "remove_tree_at"): 1,  # files that come from the API
    ("kubelet/volumes/csi/folders.cc", "remove_tree"): 2,  # mount points
    ("kubelet/volumes/pod_volumes.cc", "remove_tree"): 1,  # a pod's own directory
    ("migration/plan.cc", "remove_tree"): 1,  # the temporary files of a migration
}


def offences(path: str, text: str) -> Iterator[tuple[int, str]]:
    if path in DELETERS or path.endswith("_test.cc") or not (path.startswith(VOLUME_CODE) or KNOWS_VOLUMES.search(text)):
        return
    code = re.sub(r"(?m)(^| )//.*", "", text)
    lines = collections.defaultdict(list)
    for call in DELETION.finditer(code):
        lines[call[1]].append(code.count("\n", 0, call.start()) + 1)
    for function, numbers in lines.items():
        if len(numbers) > EXCEPTIONS.get((path.removeprefix("src/"), function), 0):
            for number in numbers:
                yield number, f"{function}(): a volume's data goes to Trash::put(), and other files to Scratch::remove()"
