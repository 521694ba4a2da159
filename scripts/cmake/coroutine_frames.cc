// A pass for clang before 16, which miscompiles some coroutines for ARM.
//
// ARM passes a view or a braced list as an array of two integers. The optimizer builds that array once,
// before a loop. The step that cuts a coroutine at its awaits does not follow an address through integers: it
// keeps the array in the frame and leaves the variable on the stack, which after the next await is elsewhere.
// It does move a variable whose address escapes into the frame if no markers tell its lifetime. So this pass
// takes them away, just before that step.

#include <llvm/ADT/STLExtras.h>
#include <llvm/Analysis/ValueTracking.h>
#include <llvm/IR/InstIterator.h>
#include <llvm/IR/IntrinsicInst.h>
#include <llvm/Passes/PassBuilder.h>
#include <llvm/Passes/PassPlugin.h>

namespace {

using Variables = llvm::SmallPtrSet<const llvm::Value*, 16>;

bool is_uncut_coroutine(const llvm::Function& function) {
  return llvm::any_of(llvm::instructions(function), [](const llvm::Instruction& instruction) {
    const auto* call = llvm::dyn_cast<llvm::IntrinsicInst>(&instruction);
    return call != nullptr && call->getIntrinsicID() == llvm::Intrinsic::coro_suspend;
  });
}

const llvm::Value* variable_of(const llvm::Value* address) {
  return llvm::getUnderlyingObject(address, /*MaxLookup=*/0);  // 0: without a limit
}

// With all that it may point into.
void add(Variables& found, const llvm::Value* address) {
  if (!address->getType()->isPointerTy()) return;
  llvm::SmallVector<const llvm::Value*> variables;
  llvm::getUnderlyingObjects(address, variables, nullptr, /*MaxLookup=*/0);
  found.insert(variables.begin(), variables.end());
}

// Those whose address becomes a number, or a part of another value. And those that they point to: so no frame
// has an address of the stack at all, which scripts/stack_in_frames.py can see.
Variables with_hidden_address(const llvm::Function& function) {
  Variables found;
  for (const llvm::Instruction& instruction : llvm::instructions(function))
    if (llvm::isa<llvm::PtrToIntInst, llvm::InsertValueInst, llvm::InsertElementInst>(instruction))
      for (const llvm::Value* operand : instruction.operands()) add(found, operand);
  for (std::size_t before = 0; before != found.size();) {
    before = found.size();
    for (const llvm::Instruction& instruction : llvm::instructions(function)) {
      const auto* store = llvm::dyn_cast<llvm::StoreInst>(&instruction);
      if (store != nullptr && found.contains(variable_of(store->getPointerOperand())))
        add(found, store->getValueOperand());
    }
  }
  return found;
}

struct KeepInFrame : llvm::PassInfoMixin<KeepInFrame> {
  static llvm::PreservedAnalyses run(llvm::Function& function, llvm::FunctionAnalysisManager&) {
    if (!is_uncut_coroutine(function)) return llvm::PreservedAnalyses::all();
    const Variables hidden = with_hidden_address(function);
    for (llvm::Instruction& instruction : llvm::make_early_inc_range(llvm::instructions(function)))
      if (instruction.isLifetimeStartOrEnd() && hidden.contains(variable_of(instruction.getOperand(1))))
        instruction.eraseFromParent();
    return llvm::PreservedAnalyses::none();
  }
};

void add_pass(llvm::PassBuilder& builder) {
  builder.registerScalarOptimizerLateEPCallback(
      [](llvm::FunctionPassManager& passes, llvm::OptimizationLevel) { passes.addPass(KeepInFrame()); });
}

}  // namespace

extern "C" llvm::PassPluginLibraryInfo llvmGetPassPluginInfo() {
  return {LLVM_PLUGIN_API_VERSION, "coroutine_frames", "1", add_pass};
}
