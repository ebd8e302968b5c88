import os

try:
    import torch
except ImportError:
    pass
else:
    # Triton reads this when it is imported, which any test of vLLM's own modules may do first.
    if not torch.cuda.is_available():
        os.environ["TRITON_INTERPRET"] = "1"
